import { entityBehaviour } from './behaviour.ts'

entityBehaviour('memory', () => 'memory:')
