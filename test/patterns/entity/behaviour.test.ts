import { newFile } from '../../features/store/support.ts'
import { entityBehaviour } from './behaviour.ts'

entityBehaviour('memory', () => 'memory:')
entityBehaviour('SQLite', () => `sqlite:${newFile()}`)
