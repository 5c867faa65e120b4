// Starts, signals and ends the process of a server, such as PostgreSQL.
import { type ChildProcess, spawn, spawnSync } from 'node:child_process'
import { randomInt } from 'node:crypto'
import { once } from 'node:events'
import { eventually } from './eventually.ts'

/** Draws ports below those of outgoing connections, so that none takes the port of a server that is down. */
export async function onFreePort(listen: (port: number) => Promise<void>): Promise<number> {
  for (let attempts = 1; ; attempts++) {
    const port = randomInt(20_000, 32_000)
    try {
      await listen(port)
      return port
    } catch (error) {
      if (attempts === 5 || !String(error).includes('already in use')) throw error
    }
  }
}

export async function startServer(
  [command = '', ...args]: string[],
  cwd: string,
  ready: RegExp,
): Promise<ChildProcess> {
  const child = spawn(command, args, { cwd, stdio: ['ignore', 'ignore', 'pipe'] })
  let log = ''
  let hasEnded = false
  child.stderr.setEncoding('utf8').on('data', (text: string) => {
    log = (log + text).slice(-10_000)
  })
  child
    .on('error', (error) => {
      log += error.message
    })
    .on('close', () => {
      hasEnded = true
    })
  try {
    await eventually('the server is ready', () => hasEnded || ready.test(log), 30_000)
    if (hasEnded) throw new Error(`the server has ended: ${log}`)
    return child
  } catch (error) {
    await end(child, 'SIGQUIT')
    throw error
  }
}

export async function end(child: ChildProcess | undefined, signal: NodeJS.Signals): Promise<void> {
  if (child === undefined || child.exitCode !== null || child.signalCode !== null) return
  const closed = once(child, 'close')
  child.kill(signal)
  signalAll(child, 'SIGCONT')
  await closed
}

/** Signals a server and its children, which have process groups of their own. */
export function signalAll(server: ChildProcess, signal: NodeJS.Signals): void {
  if (!server.kill(signal)) return
  const children = spawnSync('pgrep', ['-P', String(server.pid)], { encoding: 'utf8' }).stdout.match(/\d+/g) ?? []
  for (const pid of children) {
    try {
      process.kill(Number(pid), signal)
    } catch {
      // It has just ended.
    }
  }
}
