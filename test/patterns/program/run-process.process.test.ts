import { execFileSync } from 'node:child_process'
import { once } from 'node:events'
import {
  createReadStream,
  createWriteStream,
  existsSync,
  mkdtempSync,
  readFileSync,
  realpathSync,
  rmSync,
  writeFileSync,
} from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { PassThrough, Readable, Writable } from 'node:stream'
import { Worker } from 'node:worker_threads'
import { expect, onTestFinished, test } from 'vitest'
import { cancelScope, DeadlineExceeded, failAfter, InvalidArgument, ProcessFailed, runProcess } from '../../../index.ts'
import { redirectLogs } from '../../../node/actor/log.ts'
import { eventually } from '../../support/eventually.ts'
import { expectNothingLeft } from '../../support/expect-nothing-left.ts'
import { failureOf } from '../../support/failure-of.ts'
import { IMITATES_MACOS } from '../../support/macos.ts'
import { isAlive } from '../../support/process-watcher.ts'
import { startProgram } from '../../support/program.ts'
import { useRuntimeDir } from '../../support/runtime-dir.ts'

useRuntimeDir()
expectNothingLeft()

/** Prints its own pid, that of a child, and that of one which has left its session. All ignore SIGTERM. */
const FAMILY = 'trap "" TERM; sleep 600 & a=$!; setsid sleep 600 & echo $$ $a $!; wait'
const pidsIn = (text: string) => text.trim().split(' ').map(Number)

function newFolder(): string {
  const folder = realpathSync(mkdtempSync(join(tmpdir(), 'greenroom program ')))
  onTestFinished(() => rmSync(folder, { recursive: true }))
  return folder
}

function recordWarnings(): string[] {
  const lines: string[] = []
  onTestFinished(redirectLogs((line) => void lines.push(line)))
  return lines
}

test('it passes arguments, input, variables and the directory as they are, with no shell', async () => {
  const cwd = newFolder()
  const script = 'printf "%s|" "$@" "$A" "${HOME-none}" "$PWD"; cat; echo é >&2'
  const options = { input: Readable.from(['ü', Buffer.from('!')]), cwd, env: { A: 'a b', HOME: undefined } }
  expect(await runProcess('sh', ['-c', script, 'sh', '$(id) *', '', 7], options)).toEqual({
    stdout: `$(id) *||7|a b|none|${cwd}|ü!`,
    stderr: 'é\n',
  })
  expect((await runProcess('cat')).stdout).toBe('')
  expect((await runProcess('true', [], { input: 'x'.repeat(5_000_000) })).stdout).toBe('')
})

test('a failure has the code or signal, and the last output without its arguments', async () => {
  const error = await failureOf(
    runProcess('sh', ['-c', 'seq 100000; printf "\\033[31mno space\\n" >&2; exit 3', 'secret']),
  )
  expect(error).toBeInstanceOf(ProcessFailed)
  expect(error).toMatchObject({ exitCode: 3, signal: null, output: expect.stringMatching(/\n100000\nno space\n$/) })
  expect((error as Error).message).toMatch(/code 3[^]{100,5000}no space$/)
  expect((error as Error).message).not.toContain('secret')
  expect(await failureOf(runProcess('sh', ['-c', 'kill -9 $$']))).toMatchObject({ exitCode: null, signal: 'SIGKILL' })
})

test.each<[Parameters<typeof runProcess>, RegExp]>([
  [['no-such-program'], /install/],
  [['ls -l'], /no shell/],
  [['ls', [], { cwd: '/no/such/folder' }], /'cwd'/],
  [['/etc/passwd'], /EACCES/],
])('%j cannot start, and says why', async (args, cure) => {
  expect(await failureOf(runProcess(...args))).toMatchObject({
    code: 'PROCESS_FAILED',
    message: expect.stringMatching(cure),
  })
})

test.each([[['ls', '-l']], [['ls', [undefined]]], [['ls', [], { shell: true }]], [['ls', [], { stdout: 'inherit' }]]])(
  '%j is refused',
  async (args) => expect(await failureOf(runProcess(...(args as [string])))).toBeInstanceOf(InvalidArgument),
)

test('output is streamed whole to a slow function, or to one file', async () => {
  let text = ''
  const slowly = async (piece: string) => {
    text += piece
    await new Promise((resolve) => setTimeout(resolve, 1))
  }
  const write = "process.stdout.write('é'.repeat(1e6 + 1))"
  expect(await runProcess(process.execPath, ['-e', write], { stdout: slowly })).toEqual({ stdout: '', stderr: '' })
  expect(text === 'é'.repeat(1e6 + 1)).toBe(true)
  const path = join(newFolder(), 'log')
  const file = createWriteStream(path)
  await runProcess('sh', ['-c', 'echo a; echo b >&2'], { stdout: file, stderr: file })
  expect(readFileSync(path, 'utf8').split('\n').toSorted()).toEqual(['', 'a', 'b'])
})

test('a failing input or destination, or too much output, ends the program', async () => {
  const full = new Writable({ write: (_chunk, _encoding, done) => done(new RangeError('full')) })
  expect(await failureOf(runProcess('yes', [], { stdout: full }))).toEqual(new RangeError('full'))
  expect(await failureOf(runProcess('yes', [], { stdout: () => JSON.parse('{') as unknown }))).toBeInstanceOf(
    SyntaxError,
  )
  const input = new Readable({ read: () => void input.destroy(new RangeError('lost')) })
  expect(await failureOf(runProcess('cat', [], { input }))).toEqual(new RangeError('lost'))
  expect(await failureOf(runProcess('yes'), 30_000)).toMatchObject({ limit: 'MAX_PROCESS_OUTPUT_BYTES' })
})

test('a cancel ends the program and its descendants before it throws, also behind a stuck destination', async () => {
  let pids: number[] = []
  const { cancelled } = await cancelScope(async (scope) => {
    const stdout = async (text: string) => {
      pids = pidsIn(text)
      scope.cancel()
      await new Promise(() => {})
    }
    await runProcess('sh', ['-c', FAMILY], { stdout, graceMs: 50 })
  })
  expect([cancelled, pids.length, pids.filter(isAlive)]).toEqual([true, 3, []])
  expect(await failureOf(failAfter(50, () => runProcess('sleep', [600])))).toBeInstanceOf(DeadlineExceeded)
})

test('a helper that holds the output is waited for, and any other is ended with a warning', async () => {
  const warnings = recordWarnings()
  const script = 'sleep 600 >/dev/null 2>&1 & echo $!; { sleep 1; echo late >&2; } >/dev/null &'
  const { stdout, stderr } = await runProcess('sh', ['-c', script])
  expect([stderr, pidsIn(stdout).filter(isAlive)]).toEqual(['late\n', []])
  // Only /proc gives the helper's name.
  const helper = process.platform === 'linux' ? `sleep ${stdout.trim()}` : 'a helper'
  expect(warnings).toEqual([expect.stringContaining(helper)])
})

test('a daemon that holds the output is named, and holds up neither a cancel nor a failure', async ({ skip }) => {
  skip(process.platform !== 'linux', 'only /proc shows whose helper an orphan is')
  const warnings = recordWarnings()
  const failing = failureOf(runProcess('sh', ['-c', 'sleep 600 & exit 3']), 30_000)
  let pid = 0
  const stdout = (text: string) => {
    pid = Number(text)
  }
  const { cancelled } = await cancelScope(async (scope) => {
    const running = runProcess('sh', ['-c', 'setsid sleep 600 & echo $!'], { stdout })
    await eventually('it is named', () => warnings.some((line) => line.includes(`sleep ${pid}`)), 30_000)
    scope.cancel()
    await running
  })
  expect([cancelled, isAlive(pid)]).toEqual([true, false])
  expect(await failing).toMatchObject({ exitCode: 3 })
})

test('graceMs covers a program whose script exits at once, and it gets one SIGTERM', async () => {
  const cwd = newFolder()
  const onTerm = 'echo signal >>log; sleep 2; echo saved >>log; exit'
  writeFileSync(join(cwd, 'worker'), `trap '${onTerm}' TERM; echo up; exec >&- 2>&-; while :; do sleep 0.1; done`)
  await cancelScope(async (scope) => {
    await runProcess('sh', ['-c', 'sh worker | cat'], { cwd, stdout: () => scope.cancel(), graceMs: 600_000 })
  })
  expect(readFileSync(join(cwd, 'log'), 'utf8')).toBe('signal\nsaved\n')
})

test.each<[string, unknown[]]>([
  ['sh', ['-c', 'echo half; exit 1']],
  ['no-such-program', []],
  ['ls', [undefined]],
  ['sleep', [600]],
])('when %s %j fails, its streams are destroyed, except those of this process', async (command, args) => {
  const [input, stdout] = [new PassThrough(), new PassThrough()]
  let error: unknown
  await cancelScope(async (scope) => {
    if (command === 'sleep') setTimeout(() => scope.cancel(), 200)
    error = await failureOf(runProcess(command, args as string[], { input, stdout, stderr: process.stderr }))
  })
  expect(stdout.errored).toBe(error)
  expect([stdout.writableEnded, input.destroyed, process.stderr.errored]).toEqual([false, true, null])
})

test('a file that cannot be opened fails the call, and not the caller', async () => {
  const path = '/no/such/file'
  expect(await failureOf(runProcess('cat', [], { input: createReadStream(path) }))).toMatchObject({ path })
  expect(await failureOf(runProcess('sleep', [600], { stdout: createWriteStream(path) }))).toMatchObject({ path })
  const streams = { input: createReadStream(path), stdout: createWriteStream(path) }
  expect(await failureOf(runProcess('no-such-program', [], streams))).toBeInstanceOf(ProcessFailed)
})

test('a program can open its standard streams by name, also from a thread', async ({ skip }) => {
  skip(IMITATES_MACOS, 'macOS can open a socket by such a name, but the kernel below its imitation cannot')
  const args = ['-c', 'sleep 0.1; cat /dev/stdin >/dev/stdout; echo b >/dev/stderr']
  expect(await runProcess('sh', args, { input: 'a' })).toEqual({ stdout: 'a', stderr: 'b\n' })
  expect(await runProcess('sh', args)).toEqual({ stdout: '', stderr: 'b\n' })
  const thread = new Worker(new URL('fixtures/program-in-thread.ts', import.meta.url), { workerData: args })
  const [[result]] = await Promise.all([once(thread, 'message'), once(thread, 'exit')])
  expect(result).toEqual({ stdout: 'a', stderr: 'b\n', warnings: [] })
})

test.each([
  ['#!/bin/sh\r\n', ['./job'], 'CRLF'],
  ['#!/usr/bin/env sh\r\n', ['job'], 'CRLF'],
  ['set -e\r\n', ['sh', '-u', 'job'], 'CRLF'],
  ['#!/no/such/python\n', ['./job'], '/no/such/python'],
])('the fault of the script %j, run as %j, is named', async (text, [command, ...args], fault) => {
  const cwd = newFolder()
  writeFileSync(join(cwd, 'job'), text, { mode: 0o755 })
  const error = await failureOf(runProcess(command!, args, { cwd, env: { PATH: `/bin:${cwd}` } }))
  expect(error).toMatchObject({ code: 'PROCESS_FAILED', message: expect.stringContaining(fault) })
})

test.each(['process', 'thread'])(
  'the program and its descendants end when their actor (%s) is killed',
  async (start) => {
    const program = await startProgram(new URL('fixtures/dying-actor.ts', import.meta.url), { args: [start, FAMILY] })
    const pids = pidsIn((await program.waitForLine(/pids/)).replace(/.*pids /, ''))
    await program.waitForLine('it has died')
    await eventually('they have ended', () => !pids.some(isAlive), 10_000)
    expect(pids).toHaveLength(3)
    program.endInput()
    await program.waitForExit()
  },
)

test("a program that dies of SIGUSR2 is reported with nodemon's cure", async () => {
  const warnings = recordWarnings()
  await expect(runProcess('sh', ['-c', 'kill -USR2 $$'])).rejects.toMatchObject({ signal: 'SIGUSR2' })
  expect(warnings).toEqual([expect.stringContaining('--signal SIGTERM')])
})

test("it does not read the variables of the machine's older daemons", async ({ skip }) => {
  skip(IMITATES_MACOS || !existsSync('/proc/self/io'), 'only Linux counts the bytes that a process reads')
  const bytesRead = (): number => Number(/rchar: (\d+)/.exec(readFileSync('/proc/self/io', 'utf8'))![1])
  const script = 'for n in $(seq 50); do sleep 600 >/dev/null 2>&1 & echo $!; done'
  const daemons = execFileSync('sh', ['-c', script], { env: { ...process.env, LARGE: 'x'.repeat(100_000) } })
  try {
    await runProcess('sleep', [0.05])
    const before = bytesRead()
    await runProcess('true')
    expect(bytesRead() - before).toBeLessThan(25 * 100_000)
  } finally {
    for (const pid of String(daemons).trim().split('\n')) process.kill(Number(pid), 'SIGKILL')
  }
})
