import { createWriteStream, mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { Readable, Writable } from 'node:stream'
import { expect, onTestFinished, test } from 'vitest'
import { cancelScope, DeadlineExceeded, failAfter, InvalidArgument, ProcessFailed, runProcess } from '../../../index.ts'
import { eventually } from '../../support/eventually.ts'
import { expectNothingLeft } from '../../support/expect-nothing-left.ts'
import { failureOf } from '../../support/failure-of.ts'
import { isAlive } from '../../support/process-watcher.ts'
import { startProgram } from '../../support/program.ts'
import { useRuntimeDir } from '../../support/runtime-dir.ts'

useRuntimeDir()
expectNothingLeft()

/** Prints its own pid, that of a child, and that of one which has left its session. All ignore SIGTERM. */
const FAMILY = 'trap "" TERM; sleep 600 & a=$!; setsid sleep 600 & echo $$ $a $!; wait'
const pidsIn = (text: string) => text.trim().split(' ').map(Number)

function newFolder(): string {
  const folder = mkdtempSync(join(tmpdir(), 'greenroom program '))
  onTestFinished(() => rmSync(folder, { recursive: true }))
  return folder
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

test('what a program leaves running ends with it', async () => {
  const { stdout } = await runProcess('sh', ['-c', 'sleep 600 & echo $!'])
  expect(pidsIn(stdout).filter(isAlive)).toEqual([])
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
