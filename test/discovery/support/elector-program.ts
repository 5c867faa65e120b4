import { openVoteFile } from '../../../discovery/shell/vote-file.ts'

// A program of its own that keeps a vote and its lock: arguments are the state directory, the mesh and the name.
const [, , stateDir = '', mesh = '', name = ''] = process.argv

const file = await openVoteFile({ mesh, name, stateDir, quorum: [name] }, 'killed')
await file.write({ ...file.found.stored, term: 3 })
console.log('kept')

// until the test kills it, or is gone itself
process.stdin.resume()
setTimeout(() => process.exit(1), 60_000)
