import { hostname } from 'node:os'
import { beforeAll, describe, expect, test } from 'vitest'
import { joinMesh, openNursery, topic } from '../../index.ts'
import { eventually } from '../support/eventually.ts'
import { expectNothingLeft } from '../support/expect-nothing-left.ts'
import { makeRuntimeDir, useRuntimeDir } from '../support/runtime-dir.ts'
import { troupe as functions } from './fixtures/troupe.ts'
import { greenroom, startInProcess } from './support/greenroom.ts'
import { json, mesh, type Named, patiently } from './support/shown.ts'

describe('with one root', () => {
  beforeAll(async () => {
    const runtime = makeRuntimeDir()
    const root = await joinMesh({ mesh: 'shown', name: 'opera' })
    const [started, done] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()]
    const running = openNursery(async (nursery) => {
      for (const name of ['tenor', 'chorus', 'clown', 'lion'])
        await nursery.startActor(name, { modules: [functions], startMethod: 'thread', tags: ['of=opera'] })
      started.resolve()
      await done.promise
      nursery.cancel()
    })
    await Promise.race([started.promise, running])
    return async () => {
      done.resolve()
      await running
      await root.leave()
      runtime[Symbol.dispose]()
    }
  })

  describe('as people type it', () => {
    const names = async (...args: string[]): Promise<string[]> => (await json<Named[]>(...args)).map(({ name }) => name)
    const piped = async (input: readonly string[], ...args: string[]) => {
      const command = startInProcess(...args, ...mesh)
      for (const line of input) command.type(line)
      command.endInput()
      const { code } = await command.waitForExit()
      return { code, stdout: command.stdout.join('\n'), stderr: command.stderr.join('\n') }
    }

    test('an actor is found as any command prints it', async () => {
      const end = (await json<Named>('describe', 'tenor')).id.slice(-8)
      for (const given of [`…${end}`, `...${end}`, `tenor (${end})`, `'tenor (…${end})'`])
        expect(await json<Named>('ping', given, '-n', '1', ...patiently)).toMatchObject({ name: 'tenor' })
    })

    test("a name beside its parent's id, as in logs, never chooses the parent", async () => {
      const end = (await json<Named>('describe', 'opera')).id.slice(-8)
      expect(await names('kill', `tenor (${end})`, '--dry-run')).toEqual(['tenor'])
      expect(await greenroom('kill', `nobody (${end})`, '--dry-run', ...mesh)).toMatchObject({ code: 4 })
    })

    test('actors and event types are listed with commas, in any letter case for the types', async () => {
      expect(await names('ping', 'tenor,lion', 'clown,', '-n', '1', ...patiently)).toEqual(['tenor', 'lion', 'clown'])
      const { stdout } = await greenroom('events', 'tenor, lion', '--type', 'Spawned,ENDED', ...patiently, ...mesh)
      expect(stdout.match(/tenor|lion|clown/g)).toEqual(['tenor', 'lion'])
      expect(await greenroom('logs', 'tenor,lion', '--level', 'WARNING', ...mesh)).toMatchObject({ code: 0 })
    })

    test('ping prints one actor as an object, and several or the roots as an array', async () => {
      const twice = ['-n', '2', '-i', '1ms', ...patiently]
      expect(await json('ping', 'tenor', ...twice)).toMatchObject({ name: 'tenor', answered: 2 })
      expect(await names('ping', 'tenor', 'lion', ...twice)).toEqual(['tenor', 'lion'])
      expect(await names('ping', ...twice)).toEqual(['opera'])
    })

    test('an empty list does not mean all actors', async () => {
      expect(await greenroom('level', 'trace', ',', ...mesh)).toMatchObject({ code: 4 })
      expect(await piped([], 'level', 'trace', '-')).toMatchObject({ code: 2, stderr: expect.stringMatching(/empty/) })
    })

    test('a dash reads the lines that actors and --dry-run print', async () => {
      for (const listing of [['actors'], ['kill', '--dry-run'], ['level', 'trace', '--dry-run']])
        for (const name of ['lion', 'opera']) {
          const lines = (await greenroom(...listing, '--where', `name=${name}`, ...mesh)).stdout.split('\n')
          expect(JSON.parse((await piped(lines, 'kill', '-', '--dry-run', '--json')).stdout)).toMatchObject([{ name }])
          const lookalike = lines[0]!.replace(/\).*/, ') and more (12345678)')
          expect(await piped([lookalike], 'kill', '-', '--dry-run')).toMatchObject({ code: 4 })
          expect(await piped(lines, 'tree', '-', ...patiently)).toMatchObject({ code: 0 })
        }
    })

    test('a dash reads actors and messages from standard input', async () => {
      const { stdout } = await piped(['tenor\r', '', 'lion'], 'ping', '-', '-n', '1', '--json', ...patiently)
      expect(JSON.parse(stdout)).toMatchObject([{ name: 'tenor' }, { name: 'lion' }])
      const got: unknown[] = []
      const news = await topic('typed').subscribe()
      expect(await piped(['b', 'c'], 'publish', 'typed', 'a', '-', 'd')).toMatchObject({ code: 0 })
      for await (const message of news) if (got.push(message) === 4) break
      expect(got).toEqual(['a', 'b', 'c', 'd'])
      expect(await piped(['b'], 'publish', 'typed', '-', '-')).toMatchObject({ code: 2 })
    })
  })

  describe('greenroom call', () => {
    test('prints a string unquoted, and converts bigints, dates, sets, maps and bytes for --json', async () => {
      expect(await greenroom('call', 'tenor', 'troupe#hi', ...mesh)).toEqual({
        code: 0,
        stdout: 'Hi my name is tenor',
        stderr: '',
      })
      expect(await json('call', 'tenor', 'troupe#add', '1', '2', '39')).toBe(42)
      expect(await json('call', 'tenor', 'troupe#exotic')).toEqual({
        big: '12',
        at: '1970-01-01T00:00:00.000Z',
        set: [1],
        map: [['a', 1]],
        bytes: 'AQI=',
      })
    })

    test('reports a remote error with its origin and cause, and exits with 5', async () => {
      const { stdout, stderr, code } = await greenroom('call', 'lion', 'troupe#fail', '"no"', '--json', ...mesh)
      expect({ stdout, code }).toEqual({ stdout: '', code: 5 })
      expect(JSON.parse(stderr)).toMatchObject({
        error: {
          code: 'REMOTE_ACTOR_ERROR',
          exitCode: 5,
          details: { origin: { name: 'lion' }, cause: { name: 'RangeError', message: 'no', code: 'TOO_FAR' } },
        },
      })
    })

    test('rejects an unknown function or the wrong kind of function, and names the alternatives', async () => {
      const unknown = await greenroom('call', 'tenor', 'troupe#dance', ...mesh)
      expect(unknown).toMatchObject({ code: 4, stderr: expect.stringContaining('troupe#count (a stream)') as string })
      const other = await greenroom('stream', 'tenor', 'troupe#hi', ...mesh)
      expect(other).toMatchObject({ code: 2, stderr: expect.stringContaining("use 'greenroom call'") as string })
    })

    test('Ctrl-C cancels the remote call', async () => {
      const run = startInProcess('call', 'clown', 'troupe#dawdle', ...mesh)
      const state = async (): Promise<string> => await json('call', 'clown', 'troupe#howItEnded')
      await eventually('the call has arrived', async () => (await state()) === 'somebody waits', 20_000)
      run.interrupt()
      expect((await run.waitForExit()).code).toBe(130)
      expect(await state()).toBe('the caller left')
    })
  })

  describe('greenroom stream', () => {
    test('prints one item per line, and cancels the stream after --first items', async () => {
      expect(await greenroom('stream', 'lion', 'troupe#count', '3', ...mesh)).toMatchObject({
        code: 0,
        stdout: '1\n2\n3',
      })
      expect(
        await greenroom('stream', 'lion', 'troupe#count', '100000', '--first', '4', '--json', ...mesh),
      ).toMatchObject({
        code: 0,
        stdout: '1\n2\n3\n4',
      })
      expect(await json('call', 'lion', 'troupe#howItEnded')).toBe('the consumer left')
    })
  })

  describe('greenroom describe', () => {
    test("shows an actor's parent, tags, functions and call counts", async () => {
      const report = await json<Named & { functions: { id: string }[]; parent: Named }>('describe', 'chorus')
      expect(report).toMatchObject({
        name: 'chorus',
        status: 'up',
        parent: { name: 'opera' },
        tags: ['of=opera'],
        modules: ['troupe'],
      })
      expect(report.functions.map(({ id }) => id)).toContain('troupe#hi')
      expect((await greenroom('describe', 'chorus', ...mesh)).stdout).toMatch(/^troupe#count +stream +0 /m)
    })

    test("shows an actor's vitals, and its open streams with their credit", async () => {
      const follower = startInProcess('stream', 'lion', 'troupe#count', '100000', ...mesh)
      await follower.waitForLine(/^5$/)
      const { vitals } = await json<{
        vitals: { memory: object; cpu: object; eventLoop: object; streams: { functionId: string; credit: object }[] }
      }>('describe', 'lion')
      const some = expect.any(Number) as number
      expect(vitals).toMatchObject({
        pid: some,
        host: hostname(),
        startMethod: 'thread',
        memory: { rssBytes: some, heapUsedBytes: some },
        cpu: { share: some },
        eventLoop: { utilization: some, delayMs: { p50: some, p99: some, max: some } },
      })
      const counting = vitals.streams.find(({ functionId }) => functionId === 'greenroom#stream')
      expect(counting).toMatchObject({
        role: 'callee',
        itemsSent: some,
        credit: { items: some, bytes: some },
        queued: 0,
      })
      const { stdout } = await greenroom('describe', 'lion', ...mesh)
      expect(stdout).toMatch(/^ {2}CPU +\d+ %, event loop busy \d+ %$/m)
      expect(stdout).toMatch(/^ {2}timers late +median [\d.]+ (µs|ms|s), at most [\d.]+ (µs|ms|s)$/m)
      expect(stdout).toMatch(/^ {2}memory +\d+ MiB of the process, heap /m)
      expect(stdout).toMatch(/^greenroom#stream +serves +\w+ +\d+ +0 +\d+, [\d.]+ [KM]iB +0 /m)
      follower.interrupt()
      await follower.waitForExit()
    })
  })
})

describe('a command in this process', () => {
  useRuntimeDir()
  expectNothingLeft()

  test('closes a connection that opens after its --timeout', async () => {
    await using _root = await joinMesh({ mesh: 'shown' })
    expect((await greenroom('members', '--timeout', '1ms', ...mesh)).code).toBe(6)
    expect((await greenroom('members', ...patiently, ...mesh)).code).toBe(0)
  })

  test('shares neither output nor signals with another command', async () => {
    await using _root = await joinMesh({ mesh: 'shown' })
    const [first, second] = [startInProcess('subscribe', 'a', ...mesh), startInProcess('subscribe', 'b', ...mesh)]
    await Promise.all([first.waitForLine('subscribed to a'), second.waitForLine('subscribed to b')])
    first.interrupt()
    expect((await first.waitForExit()).code).toBe(130)
    await greenroom('publish', 'b', 'tea', ...mesh)
    await second.waitForLine('tea')
    expect([first.stdout, first.stderr]).toEqual([[], ['subscribed to a']])
    await second[Symbol.asyncDispose]()
  })
})

describe('greenroom without a mesh', () => {
  useRuntimeDir()
  expectNothingLeft()

  test('exits with 3 and suggests greenroom up', async () => {
    const { stderr, code } = await greenroom('actors', '--mesh', 'empty', '--json')
    expect(JSON.parse(stderr)).toMatchObject({
      error: { code: 'NOBODY_THERE', exitCode: 3, details: { mesh: 'empty' } },
    })
    expect(stderr).toContain('greenroom up --mesh empty')
    expect(code).toBe(3)
  })

  test('rejects an invalid mesh name', async () => {
    const { stderr, code } = await greenroom('actors', '--mesh', '../etc')
    expect(stderr).toContain("'../etc'")
    expect(code).toBe(2)
  })

  test.each([
    [['members', '--timeout', 'foo'], "'--timeout <time>' argument 'foo' is invalid"],
    [['members', '--bogus'], "unknown option '--bogus'"],
    [['describe'], "missing required argument 'actor'"],
    [['level', 'loud'], 'Allowed choices are trace'],
    [['dance'], "unknown command 'dance'"],
    [['context'], "unknown option '--json'"],
    [['help'], 'no subcommand is given'],
  ])('wrong usage %j is reported as one line of JSON with --json', async (args, why) => {
    const { stdout, stderr, code } = await greenroom(...args, '--json')
    expect(JSON.parse(stderr)).toEqual({
      error: { code: 'WRONG_USAGE', message: expect.stringContaining(why) as string, exitCode: 2, details: {} },
    })
    expect({ stdout, code }).toEqual({ stdout: '', code: 2 })
  })

  test.each([
    [[]],
    [['dance']],
    [['actors', 'twice']],
    [['--unknown']],
    [['members', '--mesh', 'a', '--context', 'b']],
    [['actors', '--where', 'colour=red']],
    [['call', 'tenor', 'troupe#hi', '1', 'no-json']],
    [['ping', 'tenor', '--count', '0']],
    [['bench', '--for', '31s', '--mesh', 'shown']],
    [['events', '--type', 'bogus', '--mesh', 'shown']],
    [['members', '--context', 'unknown']],
  ])('wrong usage %j exits with 2', async (args) => {
    const { stderr, code } = await greenroom(...args)
    expect(stderr).not.toBe('')
    expect(code).toBe(2)
  })
})
