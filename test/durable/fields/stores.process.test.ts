import { randomUUID } from 'node:crypto'
import { newFile } from '../store/support.ts'
import { describeErasing } from './erase-laws.ts'
import { describeQueries, type NewStore, storeAt } from './query-laws.ts'

const inMemory: NewStore = storeAt(
  () => `${new URL('fixtures/shared-memory.ts', import.meta.url).href}?${randomUUID()}`,
)

describeQueries('memory', inMemory)
describeErasing('memory', inMemory)
describeQueries(
  'SQLite',
  storeAt(() => `sqlite:${newFile()}`),
)
describeErasing(
  'SQLite',
  storeAt(() => `sqlite:${newFile()}`),
)
