// Runs the system's programs for `install`.
import { spawnSync, type SpawnSyncOptions } from 'node:child_process'
import { chownSync, existsSync, mkdirSync, realpathSync } from 'node:fs'
import { dirname } from 'node:path'
import { replaceTextFile } from '../../node/files/replace-file.ts'
import { CommandError, EXIT } from '../kit/command-error.ts'
import { currentIo } from '../kit/io.ts'
import { HOME_FOLDER, HOST_USER, HOST_VARIABLES, RUNTIME_FOLDER } from './places.ts'

/** Timeout for one program. It covers a host's drain and its start. @limit Internal */
const PROGRAM_MS = 3_600_000

export interface Account {
  readonly uid: number
  readonly gid: number
}

export interface Ran {
  readonly isOk: boolean
  readonly stdout: string
  /** Its stderr, or why it did not run. */
  readonly stderr: string
}

export function hasSystemd(): boolean {
  return existsSync('/run/systemd/system')
}

/** Node, and the file of this command. */
export function ownProgram(): [node: string, command: string] {
  return [process.execPath, realpathSync(currentIo().argv[1]!)]
}

export function attempt([program, ...args]: readonly string[], options: SpawnSyncOptions = {}): Ran {
  // `su` leaves useradd's folder out of the path.
  const env = { ...process.env, PATH: `${process.env['PATH'] ?? '/usr/bin:/bin'}:/usr/sbin:/sbin` }
  const ran = spawnSync(program!, args, { cwd: '/', env, timeout: PROGRAM_MS, ...options, encoding: 'utf8' })
  const stderr =
    ran.error?.message ?? (ran.stderr.trim() || (ran.status === 0 ? '' : `it ended with ${ran.signal ?? ran.status}`))
  return { isOk: ran.status === 0, stdout: ran.stdout ?? '', stderr }
}

/** Returns its stdout. @throws CommandError `NOT_INSTALLED` */
export function run(...command: readonly string[]): string {
  const { isOk, stdout, stderr } = attempt(command)
  if (isOk) return stdout
  throw notInstalled(`'${command.join(' ')}' has failed: ${stderr}`)
}

/** Runs this command as the host's user, with the host's files. */
export function attemptAsHost(args: readonly string[], input = '', variables = {}): Ran {
  const account = openHostFolders()
  const env = { PATH: process.env['PATH'], HOME: HOME_FOLDER, ...HOST_VARIABLES, ...variables }
  return attempt([...ownProgram(), ...args], { ...account, env, input })
}

/** Undefined if the host's user does not exist. */
export function hostAccount(): Account | undefined {
  const { isOk, stdout } = attempt(['getent', 'passwd', HOST_USER])
  const [, , uid, gid] = stdout.split(':')
  return isOk ? { uid: Number(uid), gid: Number(gid) } : undefined
}

/** Makes the two folders that systemd would make at the unit's first start. @throws CommandError `NOT_INSTALLED` */
export function openHostFolders(): Account {
  const account = hostAccount()
  if (account === undefined) throw notInstalled(`the user ${HOST_USER} is missing: run 'sudo greenroom install' again`)
  for (const folder of [HOME_FOLDER, RUNTIME_FOLDER])
    if (mkdirSync(folder, { recursive: true, mode: 0o700 }) !== undefined) chownSync(folder, account.uid, account.gid)
  return account
}

/** Replaces a file atomically, and creates its folder if that is missing. */
export function replaceFile(file: string, text: string): void {
  mkdirSync(dirname(file), { recursive: true })
  replaceTextFile(file, text)
}

export function notInstalled(message: string): CommandError {
  return new CommandError('NOT_INSTALLED', EXIT.failed, message)
}
