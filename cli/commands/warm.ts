import { execFile, type PromiseWithChild } from 'node:child_process'
import { once } from 'node:events'
import { mkdtemp, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { promisify } from 'node:util'
import { findBootFile } from '../../nursery/process/child-entry.ts'
import type { MembershipOptions } from '../declare/membership.ts'
import { CommandError, EXIT } from '../kit/command-error.ts'
import { openOutput } from '../kit/output/output.ts'

/** The time for each step, which allows for a build that emulates another CPU. @limit Internal */
const WARM_STEP_MS = 600_000
const ROOT_FLAGS = ['--mesh', 'warm', '--listen', '127.0.0.1:0', '--metrics', ':0', '--allow-code']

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
  const home = await mkdtemp(join(tmpdir(), 'greenroom-warm-'))
  try {
    await runNode([join(dirname(boot), 'link.mjs')], home)
    await runSamples(pathToFileURL(join(dirname(boot), 'index.mjs')).href, home)
  } catch (error) {
    throw notWarmed((error as { stderr?: string }).stderr?.trim() || String(error))
  } finally {
    await rm(home, { recursive: true, force: true })
  }
  const { node } = process.versions
  if (json === true) await openOutput(true).document({ node })
  else await openOutput(false).line(`the caches are filled for Node ${node} and its present options`)
}

async function runSamples(library: string, home: string): Promise<void> {
  const sample = join(home, 'sample.mjs')
  await writeFile(sample, SAMPLE)
  const root = runNode([process.argv[1]!, 'up', ...ROOT_FLAGS], home)
  try {
    await Promise.race([once(root.child.stdout!, 'data'), root])
    await runNode([sample, library], home)
  } finally {
    root.child.kill()
    // It exits with 143, and any earlier failure has been thrown.
    await root.catch(() => {})
  }
}

/** The image's variables may name a mesh, a secret or a store, none of which a build has. */
function runNode(args: readonly string[], home: string): PromiseWithChild<unknown> {
  const inherited = Object.entries(process.env).filter(([name]) => !name.startsWith('GREENROOM_'))
  const env = { ...Object.fromEntries(inherited), XDG_RUNTIME_DIR: home, XDG_STATE_HOME: home, XDG_CONFIG_HOME: home }
  return promisify(execFile)(process.execPath, args, { env, timeout: WARM_STEP_MS })
}

function notWarmed(why: string): CommandError {
  return new CommandError('NOT_WARMED', EXIT.failed, `the caches were not filled: ${why}`)
}
