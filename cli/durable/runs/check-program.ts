// Runs the program of `runs check` in a process of its own, which can be ended whatever that program does.
import { type ChildProcess, spawn } from 'node:child_process'
import { once } from 'node:events'
import { readFileSync, realpathSync, statSync } from 'node:fs'
import { createRequire } from 'node:module'
import { dirname, extname, join, resolve } from 'node:path'
import { CommandError, EXIT } from '../../kit/command-error.ts'
import { currentIo } from '../../kit/io.ts'
import { waitAtMost } from '../../../node/async/wait-at-most.ts'
import { currentScope } from '../../../node/scopes/cancel-scope.ts'
import { hasSignals } from '../../../node/system/platform.ts'
import { isBelowFloor, releaseTooOld } from '../../../node/system/release-floor.ts'
import { findBootFile } from '../../../nursery/process/child-entry.ts'
import { CHECK_VARIABLE } from '../../../durable/workflow/check/trial-channel.ts'
import type { CheckEvent, CheckRequest } from '../../../durable/workflow/check/trial-process.ts'

/** Characters that `runs check` quotes of a failed program's output. @limit Internal */
const QUOTED_OUTPUT_LENGTH = 4_000

/** Returns the real path of a program that can be checked. @throws CommandError `NO_PROGRAM`, GreenroomError `RELEASE_TOO_OLD` */
export function findProgram(given: string): string {
  if (statSync(given, { throwIfNoEntry: false })?.isFile() !== true)
    throw noProgram(`${resolve(given)} is not a file: give the module that declares or imports your workflows`)
  const file = realpathSync(given)
  const version = greenroomVersionOf(file)
  if (version !== undefined && isBelowFloor(version)) throw releaseTooOld(file, version)
  return file
}

export function noProgram(message: string): CommandError {
  return new CommandError('NO_PROGRAM', EXIT.usage, message)
}

/** Returns when the check is done, or its time is over. @throws CommandError `PROGRAM_FAILED`, Cancelled */
export async function checkProgram(
  request: CheckRequest,
  timeoutMs: number,
  onEvent: (event: CheckEvent) => void,
): Promise<void> {
  const child = spawn(process.execPath, [await findEntry()], {
    stdio: ['ignore', 'pipe', 'pipe', 'ipc'],
    env: { ...currentIo().env, [CHECK_VARIABLE]: 'on' },
    detached: hasSignals,
  })
  await once(child, 'spawn')
  const exited = new Promise((done) => child.once('exit', done)).then(() => killGroup(child))
  try {
    await waitAtMost(timeoutMs, followCheck(child, request, onEvent), { scopes: [currentScope()] })
  } finally {
    child.kill('SIGKILL')
    await exited
  }
}

async function followCheck(
  child: ChildProcess,
  request: CheckRequest,
  onEvent: (event: CheckEvent) => void,
): Promise<void> {
  const done = Promise.withResolvers<void>()
  let output = ''
  for (const pipe of [child.stdout!, child.stderr!])
    pipe.setEncoding('utf8').on('data', (text: string) => {
      output = (output + text).slice(-QUOTED_OUTPUT_LENGTH)
    })
  child.on('message', (message: { greenroomCheck?: CheckEvent } | null) => {
    const event = message?.greenroomCheck
    if (event?.type === 'done') done.resolve()
    else if (event !== undefined) onEvent(event)
  })
  child.on('error', done.reject)
  child.once('close', (code, signal) => done.reject(programFailed(request.file, signal ?? `code ${code}`, output)))
  child.send(request)
  await done.promise
}

function programFailed(file: string, how: string, output: string): CommandError {
  const quoted = output.split(/\r?\n/).filter((line) => !/^\s*$|^\s+at (.*[( ])?node:|^Node\.js v/.test(line))
  const compiler = /\.[cm]?tsx?$/.test(file) ? " If it needs a compiler, set NODE_OPTIONS='--import tsx'." : ''
  const lines = [
    `${file} has ended with ${how} before the runs were checked`,
    ...quoted.map((line) => `  ${line}`),
    `Give it the packages and variables that it needs, or check a module that only imports your workflows.${compiler}`,
  ]
  return new CommandError('PROGRAM_FAILED', EXIT.failed, lines.join('\n'))
}

/** Ends the processes that the program has started. */
function killGroup({ pid }: ChildProcess): void {
  try {
    if (hasSignals) process.kill(-pid!, 'SIGKILL')
  } catch {
    // No process of the group is left.
  }
}

async function findEntry(): Promise<string> {
  const extension = extname(import.meta.url)
  // In the bundle this code may be in any chunk, but every module also has a file of its own.
  const boot = extension === '.mjs' ? await findBootFile() : undefined
  const root = boot === undefined ? join(import.meta.dirname, '../../..') : dirname(boot)
  return join(root, 'durable', 'workflow', 'check', `trial-process${extension}`)
}

function greenroomVersionOf(file: string): string | undefined {
  try {
    const manifest = createRequire(file).resolve('greenroom/package.json')
    return (JSON.parse(readFileSync(manifest, 'utf8')) as { version?: string }).version
  } catch {
    // A bundled program needs no installed greenroom. Any other program fails with its own error when it is loaded.
    return undefined
  }
}
