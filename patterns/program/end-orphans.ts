// Ends a process group. Its watcher runs this once the process that started the group has died. See root-watcher.ts.
//
//   node end-orphans.js MARKER PID [STARTED_AT]
import { ProcessTree } from './process-tree.ts'

const [marker, pid, startedAt] = process.argv.slice(2)
// To kill(2), the groups 0 and 1 mean the caller's own group and all processes.
if (marker === undefined || !(Number(pid) > 1)) throw new Error('usage: end-orphans MARKER PID [STARTED_AT]')
const tree = new ProcessTree(Number(pid), startedAt === undefined ? undefined : Number(startedAt), marker)
void tree.end()
