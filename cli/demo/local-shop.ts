import { spawn } from 'node:child_process'
import { addAbortListener, EventEmitter, once } from 'node:events'
import { currentSignal, sleep } from '../../index.ts'
import { raceTasks } from '../../node/async/race-tasks.ts'
import { bundleOptions } from '../kit/bundle-options.ts'
import { CommandError, EXIT } from '../kit/command-error.ts'
import { withMeshName } from '../kit/mesh/with-mesh.ts'
import type { Output } from '../kit/output/output.ts'
import { temporaryFolder, unpackShop } from './unpack-shop.ts'

const MESH = 'demo'
const HOSTS = ['lyric', 'odeon', 'rex', 'roxy']
/** Milliseconds until a killed host starts again. */
const RESTART_MS = 8_000
/** Characters of a host's stderr that are kept, to explain a failed start. */
const MAX_KEPT_OUTPUT = 2_000
/** The variables that would lead to the user's own mesh or store. */
const MESH_VARIABLES = ['MESH', 'JOIN', 'QUORUM', 'SECRET_FILE', 'STORE'].map((name) => `GREENROOM_${name}`)

/**
 * Runs the shop in four programs on this machine, in a temporary mesh, until `show` returns or a signal arrives. Returns
 * the exit code.
 */
export async function withLocalShop(show: (mesh: string, output: Output) => Promise<void>): Promise<number> {
  return await withMeshName({ mesh: MESH }, async (mesh, output) => {
    const folder = temporaryFolder()
    const { localHost } = unpackShop(folder)
    keepMeshIn(folder)
    const hosts = new EventEmitter()
    const keepHosts = HOSTS.map((name) => () => keepRunning([localHost, name, mesh, folder], () => hosts.emit('up')))
    await raceTasks(...keepHosts, async () => {
      // The view would otherwise begin by saying that no root answers.
      await once(hosts, 'up', { signal: currentSignal() })
      await show(mesh, output)
    })
  })
}

function keepMeshIn(folder: string): void {
  for (const name of MESH_VARIABLES) delete process.env[name]
  process.env['XDG_RUNTIME_DIR'] = folder
  process.env['XDG_STATE_HOME'] = folder
}

async function keepRunning(args: readonly string[], onUp: () => void): Promise<never> {
  for (;;) {
    await runHost(args, onUp)
    await sleep(RESTART_MS)
  }
}

/** Runs a host until it exits. A cancel kills it, because it has nothing to save. @throws CommandError `NOT_UP` */
async function runHost(args: readonly string[], onUp: () => void): Promise<void> {
  const signal = currentSignal()
  signal.throwIfAborted()
  // Detached, so that a terminal's Ctrl-C reaches only the command.
  const child = spawn(process.execPath, [...bundleOptions(), ...args], {
    stdio: ['ignore', 'ignore', 'pipe', 'ipc'],
    detached: true,
    windowsHide: true,
  })
  let wasUp = false
  let stderr = ''
  child.once('message', () => {
    wasUp = true
    onUp()
  })
  child.stderr!.setEncoding('utf8').on('data', (text: string) => {
    stderr = (stderr + text).slice(-MAX_KEPT_OUTPUT)
  })
  using _killer = addAbortListener(signal, () => child.kill('SIGKILL'))
  await once(child, 'close')
  signal.throwIfAborted()
  // A host can be the arbiter, and so be killed, before it has said that it is up.
  if (wasUp || child.signalCode === 'SIGKILL') return
  const how = child.signalCode ?? `code ${child.exitCode}`
  throw new CommandError('NOT_UP', EXIT.failed, `a program of the demo ended at its start, with ${how}\n${stderr}`)
}
