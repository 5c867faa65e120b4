import { run, service } from '../../index.ts'
import { count } from './words.ts'

await run(async () => console.log(`${await service('counters').run(count, 'the show must go on')} words`))
