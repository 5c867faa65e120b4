import { expose } from '../../index.ts'
import { compute, increment } from './tasks.ts'

export const tasks = expose(import.meta, { compute, increment })
