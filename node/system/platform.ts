// What differs between Linux, macOS and Windows: directories, file permissions, process identity, stopping a process.
import { execFileSync } from 'node:child_process'
import { closeSync, openSync, readFileSync, readlinkSync, type Stats } from 'node:fs'
import { connect, createServer } from 'node:net'
import { homedir, hostname, tmpdir } from 'node:os'
import { join } from 'node:path'
import { readEnv } from '../input/environment.ts'

const isWindows = process.platform === 'win32'
/** False on Windows, where sending a signal kills the target at once with exit code 1, or throws. */
export const hasSignals: boolean = !isWindows
/** Timeout for `ps` in milliseconds. */
const PS_MS = 5_000

/** The base directory for files that may vanish at a logout or reboot. */
export function runtimeDirectory(): string {
  return readEnv('XDG_RUNTIME_DIR') ?? tmpdir()
}

/** The runtime directory of the user's login sessions. On Linux it is known also to cron jobs, which lack the variable. */
export function sessionDirectory(): string | undefined {
  const usual = process.platform === 'linux' ? `/run/user/${process.getuid?.()}` : undefined
  return readEnv('XDG_RUNTIME_DIR') ?? usual
}

/** The base directory for files that survive a reboot. */
export function stateDirectory(): string {
  const given = readEnv('XDG_STATE_HOME')
  if (given !== undefined) return given
  if (isWindows) return readEnv('LOCALAPPDATA') ?? join(homedir(), 'AppData', 'Local')
  return join(homedir(), '.local', 'state')
}

/** The base directory for settings. */
export function configDirectory(): string {
  return readEnv('XDG_CONFIG_HOME') ?? join(homedir(), '.config')
}

/** This user's folder in a base directory that several users may share. */
export function userDirectory(base: string): string {
  return join(base, `greenroom-${process.getuid?.() ?? 'user'}`)
}

/** Whether a file belongs to the user of this process. Node reports no owners on Windows. */
export function isOwn({ uid }: Stats): boolean {
  return isWindows || uid === process.getuid?.()
}

/** Whether a file's mode gives other users access. Windows has no modes: files inherit the profile's access list. */
export function othersMay(access: 'use' | 'write', { mode }: Stats): boolean {
  return !isWindows && (mode & (access === 'use' ? 0o077 : 0o022)) !== 0
}

/** Whether a rename may have failed only because the target is open, which Windows does not allow. */
export function isSharingViolation(code: string | undefined): boolean {
  return isWindows && (code === 'EPERM' || code === 'EACCES' || code === 'EBUSY')
}

/** Tells apart the machines that share a folder. Outside Linux it is the host's name, which proves nothing elsewhere. */
export function pidScope(): string {
  return linuxPidScope() ?? hostname()
}

/** The boot and the pid namespace, in which pids are comparable. Undefined without /proc. */
export function linuxPidScope(): string | undefined {
  try {
    return readFileSync('/proc/sys/kernel/random/boot_id', 'latin1') + readlinkSync('/proc/self/ns/pid')
  } catch {
    return undefined
  }
}

let ownStart: string | undefined

/** Digits that tell this process from others with the same pid, or null if the system does not say. */
export function ownStartTime(): string | null {
  ownStart ??= isWindows ? openIdentityPipe() : statusOf(process.pid)?.startedAt
  return ownStart ?? null
}

/** Whether any process has this pid, perhaps a zombie. It costs far less than {@link isRunning}. */
export function isPidInUse(pid: number): boolean {
  try {
    return process.kill(pid, 0)
  } catch (error) {
    // EPERM means that it runs as another user.
    return (error as NodeJS.ErrnoException).code === 'EPERM'
  }
}

/**
 * Whether a process may still be running. False if it has ended, is a zombie, or another process has its pid.
 *
 * @param startedAt its {@link ownStartTime}. Null skips the check for a reused pid, which starts `ps` on macOS.
 */
export function isRunning(pid: number, startedAt: string | null): boolean {
  if (!isPidInUse(pid)) return false
  if (isWindows) return startedAt === null || pipeExists(identityPipe(pid, startedAt))
  const status = startedAt === null ? statusByProc(pid) : statusOf(pid)
  return status === undefined || (!status.isZombie && (startedAt === null || status.startedAt === startedAt))
}

/**
 * Whether a pid still belongs to the process that recorded it; undefined if the system does not say.
 *
 * @param recordedAt milliseconds since the epoch. It serves for a record without a start time: a process that
 * started after the record was written cannot have written it.
 */
export function isSameProcess(pid: number, startedAt: string | null, recordedAt: number): boolean | undefined {
  if (!isRunning(pid, startedAt)) return false
  if (isWindows) return startedAt === null ? undefined : true
  const status = startedAt === null ? statusByPs(pid) : statusOf(pid)
  if (status === undefined) return undefined
  return startedAt === null ? Number(status.startedAt) <= recordedAt : status.startedAt === startedAt
}

/** Asks a greenroom process to stop, or kills it. Check {@link isSameProcess} first. */
export function stopProcess(pid: number, startedAt: string | null, signal: 'SIGTERM' | 'SIGKILL'): void {
  if (isWindows && signal === 'SIGTERM' && startedAt !== null) {
    // On Windows a real SIGTERM kills at once, without clean-up.
    const pipe = connect(identityPipe(pid, startedAt))
    pipe.on('error', () => {})
    pipe.end('stop').unref()
    return
  }
  try {
    process.kill(pid, signal)
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== 'ESRCH') throw error
  }
}

interface ProcessStatus {
  readonly isZombie: boolean
  readonly startedAt: string
}

/**
 * All processes of a machine must count start times alike. So on Linux, one that may not read /proc, as under Node's
 * permission model, does not turn to `ps`.
 */
function statusOf(pid: number): ProcessStatus | undefined {
  return process.platform === 'linux' ? statusByProc(pid) : statusByPs(pid)
}

/** The start time is in ticks since boot. */
function statusByProc(pid: number): ProcessStatus | undefined {
  if (process.platform !== 'linux') return undefined
  try {
    const stat = readFileSync(`/proc/${pid}/stat`, 'latin1')
    // The command may contain spaces and parentheses. Field 3 follows its last ')' (proc_pid_stat(5)).
    const fields = stat.slice(stat.lastIndexOf(')') + 2).split(' ')
    const [state, startedAt] = [fields[0], fields[19]]
    return startedAt === undefined ? undefined : { isZombie: state === 'Z' || state === 'X', startedAt }
  } catch {
    return undefined
  }
}

/** The start time is in milliseconds since the epoch, rounded down to a second. */
function statusByPs(pid: number): ProcessStatus | undefined {
  try {
    const line = execFileSync('/bin/ps', ['-o', 'state=', '-o', 'lstart=', '-p', String(pid)], {
      env: { LC_ALL: 'C', TZ: 'UTC' },
      encoding: 'latin1',
      stdio: ['ignore', 'pipe', 'ignore'],
      timeout: PS_MS,
    })
    const [state = '', ...date] = line.trim().split(/\s+/)
    const time = Date.parse(`${date.join(' ')} UTC`)
    return Number.isNaN(time) ? undefined : { isZombie: state.startsWith('Z'), startedAt: String(time) }
  } catch {
    return undefined
  }
}

/**
 * Node cannot read another process's start time on Windows. A named pipe, which vanishes with its process, proves the
 * identity instead. It also takes stop requests: by default only its owner and administrators may write to it.
 */
function openIdentityPipe(): string {
  const startedAt = String(Date.now())
  const server = createServer((client) => {
    client.on('error', () => {}).unref()
    client.once('data', () => process.emit('SIGTERM', 'SIGTERM'))
  })
  server.on('error', (error) => process.emitWarning(`other programs cannot see that this one runs: ${error.message}`))
  server.listen({ path: identityPipe(process.pid, startedAt), exclusive: true }).unref()
  return startedAt
}

function identityPipe(pid: number, startedAt: string): string {
  return `\\\\.\\pipe\\greenroom-${pid}-${startedAt}`
}

function pipeExists(path: string): boolean {
  try {
    closeSync(openSync(path, 'r'))
    return true
  } catch (error) {
    // A busy process accepts no connection, but its pipe exists.
    return (error as NodeJS.ErrnoException).code !== 'ENOENT'
  }
}

/**
 * The variables of one of our own threads. It leaves out the program's preloads, except under Plug'n'Play, where those find
 * our files. It also leaves out the variable of `node --watch`, with which a thread posts its imports among its replies.
 */
export function threadEnvironment(): NodeJS.ProcessEnv {
  const { WATCH_REPORT_DEPENDENCIES: _watch, ...env } = process.env
  return process.versions['pnp'] === undefined ? { ...env, NODE_OPTIONS: '' } : env
}
