import { newFile } from './store/support.ts'
import { entityBehaviour, sharedStoreBehaviour } from './behaviour.ts'

entityBehaviour('memory', () => 'memory:')
entityBehaviour('SQLite', () => `sqlite:${newFile()}`)
sharedStoreBehaviour('SQLite', () => `sqlite:${newFile()}`)
