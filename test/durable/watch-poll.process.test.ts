import { randomUUID } from 'node:crypto'
import { watchPollLaws } from './watch-poll-laws.ts'

watchPollLaws('memory', () => `memory:${randomUUID()}`)
