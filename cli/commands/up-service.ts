// What `up` does for a service manager, and for a host that runs for months.
import { execFile } from 'node:child_process'
import { promisify } from 'node:util'
import { areaLog } from '../../node/actor/log.ts'
import { Cancelled, describeError, GreenroomError } from '../../node/errors/errors.ts'
import { outsideScopes } from '../../node/scopes/cancel-scope.ts'
import type { ActorRuntime } from '../../nursery/runtime/actor-runtime.ts'

/** Timeout for `systemd-notify`, and for the trial run of a new build. @limit Internal */
const HELPER_MS = 30_000

const log = areaLog('deploy')

/** Takes systemd's socket out of the environment, so that no deployment reports in the root's name. */
export function takeNotifySocket(): string | undefined {
  const socket = process.env['NOTIFY_SOCKET']
  delete process.env['NOTIFY_SOCKET']
  return socket
}

/** Tells systemd that the host is ready, once it serves. After the bound it does so anyway, because a cure needs the root. */
export async function notifyWhenServing({ rpc, self }: ActorRuntime, socket: string): Promise<void> {
  const { HOST_READY_MS, showUnready, untilServing } = await import('../deploy/until-serving.ts')
  for (const unready of await untilServing(rpc.portal(self), HOST_READY_MS)) log.warn(showUnready(unready))
  // Node cannot send to a Unix datagram socket.
  await runHelper('systemd-notify', ['--ready'], { ...process.env, NOTIFY_SOCKET: socket }).catch((error: unknown) =>
    log.warn(`systemd was not told that this host is ready: ${describeError(error)}`),
  )
}

/** How to run `up` again in this process. */
export interface Restart {
  readonly mesh: string
  /** Those after `up`, without an invitation. */
  readonly flags: readonly string[]
  readonly env: NodeJS.ProcessEnv
}

/**
 * If an instance must start after another build of greenroom was installed, the root drains and becomes a root of that
 * build. It keeps its process id, so this needs no service manager.
 */
export async function restartWhenReplaced(runtime: ActorRuntime, restart: Restart): Promise<void> {
  if (process.platform === 'win32') return
  const { ownPackage } = await import('../../deploy/runtime/own-package.ts')
  let attempt: Promise<void> | undefined
  ownPackage.restartRoot = async () => {
    attempt ??= checkAndRestart(runtime, restart).catch((error: unknown) => {
      attempt = undefined
      throw error
    })
    await attempt
  }
}

async function checkAndRestart(runtime: ActorRuntime, { mesh, flags, env }: Restart): Promise<void> {
  // The launcher of `install` also finds a new Node.
  const launcher = env['GREENROOM_LAUNCHER']
  const program = launcher === undefined ? process.execPath : '/bin/sh'
  const command = launcher === undefined ? [...process.execArgv, process.argv[1]!] : [launcher]
  try {
    // npm may still be unpacking it.
    await runHelper(program, [...command, 'members', '--mesh', mesh], process.env)
  } catch (cause) {
    const message = 'greenroom was replaced on this host by a package that does not run: install it again'
    throw new GreenroomError('PACKAGE_REPLACED', message, { cause })
  }
  log.warn('this root restarts, so that its instances run under the build of greenroom that is installed now')
  process.once('exit', (code) => {
    // Any other code means that a signal or an error has ended it meanwhile.
    if (code === 0) process.execve!(program, [program, ...command, 'up', '--mesh', mesh, ...flags], env)
  })
  // The drain waits for the instance whose start has asked for it.
  void outsideScopes(async () => await drainAndStop(runtime))
}

async function drainAndStop({ drain, scope, self }: ActorRuntime): Promise<void> {
  await drain.run()
  drain.stopReason ??= new Cancelled(self.name, 'its root restarts with another build of greenroom')
  scope.cancel(drain.stopReason)
}

async function runHelper(program: string, args: readonly string[], env: NodeJS.ProcessEnv): Promise<void> {
  await promisify(execFile)(program, args, { env, timeout: HELPER_MS, maxBuffer: Infinity })
}
