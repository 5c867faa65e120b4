import { execFile, type PromiseWithChild } from 'node:child_process'
import { once } from 'node:events'
import { mkdtempDisposable, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { promisify } from 'node:util'
import { localInterfaces } from '../../node/network/connections/local-interfaces.ts'
import { findBootFile } from '../../nursery/process/child-entry.ts'
import type { MembershipOptions } from '../declare/membership.ts'
import { CommandError, EXIT } from '../kit/command-error.ts'
import { openOutput } from '../kit/output/output.ts'

/** The time for each step, which allows for a build that emulates another CPU. @limit Internal */
const WARM_STEP_MS = 600_000
const ROOT_FLAGS = ['--mesh', 'warm', '--listen', '127.0.0.1:0', '--metrics', ':0', '--allow-code']

type RunNode = (...args: string[]) => PromiseWithChild<unknown>

/** Does what most programs do at their start, so that V8 compiles that code. */
const SAMPLE = `
const { joinMesh, openNursery, singleton } = await import(process.argv[2])
const mesh = await joinMesh({ mesh: 'warm', listen: ['127.0.0.1:0'], metrics: ':0', drainMs: 5000 })
await singleton('warm', () => openNursery(async (nursery) => {
  const child = await nursery.startActor('child', { modules: [] })
  await child.describe()
  await child.cancelActor()
}))
await mesh.leave()
`

/**
 * Fills the caches of linked and compiled code. It runs a resident root, a program and a child actor on loopback, in a
 * mesh of their own, and removes that again.
 *
 * @throws CommandError `NOT_WARMED`
 */
export async function warm({ json }: MembershipOptions['warm']): Promise<void> {
  const boot = await findBootFile()
  if (boot === undefined) throw notWarmed('greenroom is patched, or GREENROOM_BOOT is set, so it uses no cache')
  if (process.env['NODE_DISABLE_COMPILE_CACHE']) throw notWarmed('NODE_DISABLE_COMPILE_CACHE is set')
  if (!localInterfaces().has('127.0.0.1')) throw notWarmed('the loopback interface is down')
  const stop = new AbortController()
  for (const signal of ['SIGINT', 'SIGTERM']) process.once(signal, () => stop.abort())
  await using folder = await mkdtempDisposable(join(tmpdir(), 'greenroom-warm-'))
  const home = folder.path
  const runNode = nodeRunner(home, stop.signal)
  try {
    await runNode(join(dirname(boot), 'link.mjs'))
    await writeFile(join(home, 'sample.mjs'), SAMPLE)
    await besideRoot(runNode, join(home, 'sample.mjs'), pathToFileURL(join(dirname(boot), 'index.mjs')).href)
  } catch (error) {
    throw notWarmed((error as { stderr?: string }).stderr?.trim() || String(error))
  }
  const { node } = process.versions
  if (json === true) await openOutput(true).document({ node })
  else await openOutput(false).line(`the caches are filled for Node ${node} and its present options`)
}

/** Runs a program while a resident root is up. */
async function besideRoot(runNode: RunNode, ...program: string[]): Promise<void> {
  const root = runNode(process.argv[1]!, 'up', ...ROOT_FLAGS)
  const ended = new Promise((resolve) => root.child.once('close', resolve))
  try {
    await Promise.race([once(root.child.stdout!, 'data'), root])
    await runNode(...program)
  } finally {
    root.child.kill()
    await ended
  }
}

/** The image's variables may name a mesh, a secret or a store, none of which a build has. */
function nodeRunner(home: string, signal: AbortSignal): RunNode {
  const inherited = Object.entries(process.env).filter(([name]) => !name.startsWith('GREENROOM_'))
  const env = { ...Object.fromEntries(inherited), XDG_RUNTIME_DIR: home, XDG_STATE_HOME: home, XDG_CONFIG_HOME: home }
  return (...args) => promisify(execFile)(process.execPath, args, { env, signal, timeout: WARM_STEP_MS })
}

function notWarmed(why: string): CommandError {
  return new CommandError('NOT_WARMED', EXIT.failed, `the caches were not filled: ${why}`)
}
