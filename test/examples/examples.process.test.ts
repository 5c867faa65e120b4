import { describe, expect, test } from 'vitest'
import { expectNothingLeft } from '../support/expect-nothing-left.ts'
import { deadline } from '../support/headroom.ts'
import { useRuntimeDir } from '../support/runtime-dir.ts'
import { play } from './support/play.ts'

useRuntimeDir()
expectNothingLeft()

describe('the examples', () => {
  test('a supervisor restarts its worker, and the portal follows the new one', async () => {
    const { stdout } = await play('supervisor')
    expect(stdout).toEqual([
      'job 1 is done',
      'job 2 is done',
      'job 3 is lost',
      'job 4 is done',
      'job 5 is done',
      'job 6 is lost',
      'job 7 is done',
      'restarts: 2',
    ])
  })

  test('calls to one actor interleave unless it serialises them', async () => {
    const { stdout } = await play('no-mailbox')
    expect(stdout).toEqual(['interleaved: 1 1 1', 'in turn: 2 3 4', 'the jobs are done'])
  })

  test('a call through three actors is one trace, which includes their spawns', async () => {
    const { stdout } = await play('traces')
    expect(stdout).toEqual([
      'seat F12: 40 paid, 1040 in the vault',
      'an evening out',
      ...['box office', 'bank', 'vault'].flatMap((name) => [`  root -> ${name}: spawn`, `    ${name}: join`]),
      '  root -> box office: theatre#buy',
      '    box office: theatre#buy',
      '      box office -> bank: theatre#pay',
      '        bank: theatre#pay',
      '          bank -> vault: theatre#store',
      '            vault: theatre#store',
    ])
  })

  test.each([
    ['ESM', () => play('embedded')],
    ['CommonJS', () => play('embedded.cjs')],
  ])('a plain %s script joins a mesh, leaves it and keeps running', async (_, playScript) => {
    const { stdout } = await playScript()
    expect(stdout).toEqual(['script hears of 6 words', 'the script goes on without a mesh'])
  })

  test('a one-shot actor returns its value and ends', async () => {
    const { stdout } = await play('linguist')
    expect(stdout).toEqual(["Dang that's beautiful"])
  })

  test('a daemon answers twice and ends when it is cancelled', async () => {
    const { stdout } = await play('theatre')
    expect(stdout).toEqual(['have you ever seen a portal?', 'have you ever seen a portal?'])
  })

  test('a timeout ends an endless stream', async () => {
    // the time includes the start of a process, which takes long on a busy machine
    const ms = deadline(2_000)
    const { stdout } = await play('bubbles', {}, [String(ms)])
    expect(stdout.at(-1)).toBe(`${ms} ms are over`)
    expect(stdout.length).toBeGreaterThan(1)
    expect(new Set(stdout.slice(0, -1))).toEqual(new Set(['I can see these little future bubble things']))
  })

  test('the aggregator delivers 1,000 unique values from two streamers', async () => {
    const { stdout } = await play('aggregator')
    expect(stdout).toEqual([
      expect.stringMatching(/^STREAM TIME = \d+ ms$/),
      expect.stringMatching(/^STREAM \+ SPAWN TIME = \d+ ms$/),
      '1000 unique values',
    ])
  })

  test('the error of a failing actor is caught at the top', async () => {
    const { stdout } = await play('failing')
    expect(stdout).toEqual(['Look Maa that actor failed hard, hehhh!'])
  })

  test('changes to a statespace stay in the actor', async () => {
    const { stdout } = await play('statespace')
    expect(stdout).toEqual(['doggy over there: 11', 'doggy here: 10'])
  })

  test('lookups find the arbiter and an actor, but not an unknown name', async () => {
    const { stdout } = await play('find')
    expect(stdout).toEqual([
      'director is the arbiter',
      expect.stringMatching(/^my_service runs in process \d+$/),
      'nobody is not there',
    ])
  })

  test('an observer sees members, logs with their calls, and a manual kill with its reason', async () => {
    const { stdout } = await play('observe')
    expect(stdout).toEqual([
      'foreman is up',
      'worker is up',
      'worker wrote: the paint is wet (greenroom/observe#warn)',
      'foreman: kill worker, it paints the wrong wall',
      'worker is restarted',
    ])
  })

  test('caches are selected by tag, cleared by broadcast, and skipped while draining', async () => {
    const { stdout } = await play('caches')
    expect(stdout).toEqual([
      '2 of 3 caches are in Europe',
      'cache-eu: had forgotten it',
      'cache-eu: keeps 1 page',
      'cache-us: keeps 1 page',
      '2 caches go on serving',
    ])
  })

  test('tasks that share a context each keep their order', async () => {
    const { stdout } = await play('context')
    expect(stdout[0]).toBe('started with 3 sources')
    for (const source of ['news', 'weather', 'sports'])
      expect(stdout.filter((line) => line.startsWith(source))).toEqual([1, 2, 3].map((issue) => `${source} #${issue}`))
    expect(stdout).toHaveLength(10)
  })

  test('a pipe runs a remote step between two local ones', async () => {
    const { stdout } = await play('pipe')
    expect(stdout).toEqual(['HAVE YOU EVER SEEN A PORTAL?'])
  })

  test('fan-out gives each consumer every item, or counts those that a slow one missed', async () => {
    const { stdout } = await play('fan-out')
    expect(stdout).toEqual([
      'counted 100 frames',
      'counted 100 frames',
      expect.stringMatching(/^showed or missed 100 frames, and (knows|does not know) of lost ones$/),
    ])
  })

  test('log lines come from the parent and from the child', async () => {
    const { stderr } = await play('logging')
    const log = stderr.join('\n')
    expect(log).toMatch(/INFO +root \(\w{8}\) console: a line from the parent/)
    expect(log).toMatch(/TRACE child \(\w{8}\) actor \[\w{8}-\d+\]: a line from the child/)
    expect(log).toMatch(/TRACE root \(\w{8}\) console: the child has whispered/)
  })
})
