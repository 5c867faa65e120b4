// A program that stands in for a machine in a local demo. Its arguments are its name, the mesh and the demo's folder.
import { rmSync } from 'node:fs'
import { run } from '../../../index.ts'
import { runBranch } from './branch.ts'

const [name, mesh, folder] = process.argv.slice(2) as [string, string, string]

/** The IPC channel closes only if the command was killed, and so could not clean up. */
function exitAsOrphan(): never {
  rmSync(folder, { recursive: true, force: true, maxRetries: 3 })
  process.exit(1)
}

if (process.send === undefined) throw new Error("this program is a part of 'greenroom demo': run that")
if (!process.connected) exitAsOrphan()
process.once('disconnect', exitAsOrphan)
process.channel?.unref()

async function main(): Promise<void> {
  process.send?.('up')
  await runBranch()
}

await run(main, {
  name,
  mesh,
  statespace: { demoId: 'local' },
  // Its longer timeouts keep a busy machine from causing elections.
  profile: 'lan',
  history: true,
  logLevel: 'info',
  drainMs: 1_000,
})
