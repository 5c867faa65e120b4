// Every entry point imports this first, so an unsupported Node fails here and not somewhere inside a dependency.
// Node parses and links an entry's modules before it runs any. scripts/bundle/ makes sure that an old Node can.
import { unsupportedNode } from './node-version.ts'

const problem = unsupportedNode()
if (problem !== undefined) throw Object.assign(new Error(problem), { stack: `Error: ${problem}` })
