import { mkdtempSync, readdirSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { describe, expect, onTestFinished, test } from 'vitest'
import { observeMesh } from '../../index.ts'
import { eventually } from '../support/eventually.ts'
import { expectNothingLeft } from '../support/expect-nothing-left.ts'
import { watchProcesses } from '../support/process-watcher.ts'
import { startProgram } from '../support/program.ts'
import { QUIET } from '../support/quiet.ts'
import { useRuntimeDir } from '../support/runtime-dir.ts'
import { chat, queueJobs, visitGreeters } from './support/company.ts'
import { compressFolder } from './support/compress.ts'
import { ESCAPE, LIMIT, oneMachine, play, root, start } from './support/play.ts'

const runtime = useRuntimeDir()
expectNothingLeft()

describe('examples with several programs', () => {
  test('two instances of a web service share a name, and each shuts down gracefully', async () => {
    const instances = await Promise.all([start('service', {}, ['web']), start('service', {}, ['web'])])
    const urls = await Promise.all(
      instances.map(async (instance) => (await instance.waitForLine('listening on')).replace('listening on ', '')),
    )
    const get = async (url: string): Promise<Record<string, unknown>> =>
      (await (await fetch(url)).json()) as Record<string, unknown>
    for (const [i, url] of urls.entries()) for (let visit = 0; visit <= i; visit++) await get(url)
    for (const url of urls)
      await eventually('it hears of all visits', async () => {
        const { instances: counts } = await get(`${url}/visits`)
        return JSON.stringify((counts as number[]).toSorted((a, b) => a - b)) === '[1,2]'
      })
    expect(await get(`${urls[0]}/health`)).toMatchObject({ status: 'ok', instances: 2 })
    instances[1]?.kill('SIGTERM')
    expect(await instances[1]?.waitForExit(LIMIT)).toEqual({ code: 0, signal: null })
    await eventually('the other one goes on alone', async () => (await get(`${urls[0]}/health`))['instances'] === 1)
    expect(await get(`${urls[0]}/visits`)).toEqual({ instances: [1] })
    instances[0]?.kill('SIGINT')
    expect(await instances[0]?.waitForExit(LIMIT)).toEqual({ code: 0, signal: null })
    const cancelled = await start('service', {}, ['web'])
    await cancelled.waitForLine('listening on')
    await using observer = await observeMesh({ mesh: 'web' })
    for (const member of await observer.members()) await observer.cancel(member)
    expect(await cancelled.waitForExit(LIMIT)).toEqual({ code: 0, signal: null })
    for (const { stderr } of [...instances, cancelled]) expect(stderr).toEqual(QUIET)
  })

  test('a fenced counter has one writer at a time, and rejects a stale one', async () => {
    const { stdout } = await play('fenced-counter')
    expect(stdout).toEqual([
      'donny writes 1',
      'donny is stopped',
      'gretchen writes 2',
      'gretchen is killed',
      'elsa writes 3',
      'donny goes on: refused, a later writer was here',
      'and learns why: FENCED_OUT',
    ])
  })

  test('a lone program starts a second one and calls it', async () => {
    const { stdout } = await play('standalone')
    expect(stdout[0]).toBe('Nobody here yet: I start a host')
    expect(stdout).toContain('Welcome guest, my name is host and I am another program')
  })

  test('a program joins the mesh of a running one', async () => {
    const mesh = { cwd: root, env: { GREENROOM_MESH: undefined } }
    await using host = await startProgram('examples/standalone.ts', { ...mesh, args: ['company', 'host'] })
    await host.waitForLine('host is waiting', LIMIT)
    const guest = await startProgram('examples/standalone.ts', { ...mesh, args: ['company'] })
    expect(await guest.waitForExit(LIMIT)).toEqual({ code: 0, signal: null })
    expect(guest.stdout).toEqual(['Welcome guest, my name is host and I am another program'])
    host.kill('SIGTERM')
    expect(await host.waitForExit(LIMIT)).toEqual({ code: 143, signal: null })
  })
})

describe('the multi-host examples on one machine', () => {
  test('compress a folder correctly when a host is killed', async () => await compressFolder(oneMachine))
  test('exchange chat messages', async () => await chat(oneMachine))
  test('go on with one instance of a service when the other is killed', async () => await visitGreeters(oneMachine))
  test('lose no job when the arbiter is killed', async () => await queueJobs(oneMachine))
})

describe('the premiere', () => {
  test('has no escape codes under a pipe even where colours are forced', async () => {
    const program = await start('premiere', { FORCE_COLOR: '3', TMPDIR: runtime.path })
    await program.waitForLine('1. Three programs', LIMIT)
    program.kill('SIGINT')
    await program.waitForExit(LIMIT)
    expect(program.stdout.join('\n')).not.toMatch(ESCAPE)
  })

  test.each([
    ['programs start', /rex +Nobody else/, 'SIGINT', 130],
    ['actors start', 'odeon starts an actor', 'SIGINT', 130],
    ['values stream', 'merges the two streams', 'SIGINT', 130],
    ['the arbiter dies', 'it cannot say goodbye', 'SIGTERM', 143],
    ['siblings wait', 'the error arrives where', 'SIGINT', 130],
  ] as const)('is stopped while %s and leaves nothing', async (_, line, signal, code) => {
    const program = await start('premiere', { TMPDIR: runtime.path })
    await program.waitForLine(line, LIMIT)
    program.kill(signal)
    expect(await program.waitForExit(LIMIT)).toEqual({ code, signal: null })
    expect(program.stdout.at(-1)).toBe('Cut!')
    expect(readdirSync(runtime.path)).toEqual([])
  })

  test('fails and leaves nothing when a program that it needs dies', async () => {
    const processes = watchProcesses()
    const program = await start('premiere', { TMPDIR: runtime.path })
    await program.waitForLine('merges the two streams', LIMIT)
    const lyric = processes.list().find(({ command }) => command.includes('house.ts lyric'))
    if (lyric === undefined) throw new Error('lyric is not running')
    process.kill(lyric.pid, 'SIGKILL')
    expect(await program.waitForExit(LIMIT)).toEqual({ code: 1, signal: null })
    expect(program.stderr.join('\n')).toContain("the program 'lyric' ended by itself (SIGKILL)")
    expect(readdirSync(runtime.path)).toEqual([])
  })

  test('leaves no process when it is killed with SIGKILL', async () => {
    const temporary = mkdtempSync(join(tmpdir(), 'greenroom-examples-'))
    onTestFinished(() => rmSync(temporary, { recursive: true, force: true }))
    const program = await start('premiere', { TMPDIR: temporary })
    await program.waitForLine('Each looks the other one up', LIMIT)
    program.kill('SIGKILL')
    expect(await program.waitForExit(LIMIT)).toEqual({ code: null, signal: 'SIGKILL' })
  })
})
