// Every entry point imports this first, so an unsupported Node fails here and not somewhere inside a dependency.
// Node links all modules before it runs any: no module may import a built-in name that Node 18 lacks.
import { unsupportedNode } from './node-version.ts'

const problem = unsupportedNode()
if (problem !== undefined) throw Object.assign(new Error(problem), { stack: `Error: ${problem}` })
