import { syncBuiltinESMExports } from 'node:module'
import os from 'node:os'
import { describe, expect, onTestFinished, test, vi } from 'vitest'
import { ProtocolError } from '../../../node/errors/errors.ts'
import { parseHostFrame, parseOwnerFrame, REFUSED, RESUME, SPAWN } from '../../../nursery/placement/spawn-protocol.ts'
import { currentRuntime } from '../../../nursery/runtime/actor-runtime.ts'
import { eventually } from '../../support/eventually.ts'
import { expectNothingLeft } from '../../support/expect-nothing-left.ts'
import { useRuntimeDir } from '../../support/runtime-dir.ts'
import { number, open, order, rejoin, useRawOwner } from './support/raw-owner.ts'

useRuntimeDir()
expectNothingLeft()

describe('a host', () => {
  useRawOwner()

  // Security: Spawn an arbitrary file
  test('refuses an invalid order with a reason, and starts nothing', async () => {
    const bad: [object, string | RegExp][] = [
      [{ name: '' }, 'name'],
      [{ modules: [{ name: '../../etc/passwd.js' }] }, 'by package and path'],
      [{ modules: [{ name: '/etc/hosts' }] }, 'by package and path'],
      [{ modules: [{ name: 'file:///etc/hosts' }] }, 'by package and path'],
      [{ modules: [{ name: 'nobody/there.js' }] }, 'looked for'],
      [{ modules: Array.from({ length: 65 }, () => ({ name: 'a/b' })) }, 'modules has 65 entries, not 0 to 64'],
      [{ statespace: 7 }, 'statespace is 7, not an object'],
      [{ logLevel: 'loud' }, "logLevel is 'loud'"],
      [{ graceMs: -1 }, 'graceMs'],
      [{ limits: { nice: -5 } }, 'limits.nice must be at least'],
      [{ limits: { memoryMb: 1 } }, 'limits.memoryMb'],
      [{ treeKey: new Uint8Array(1) }, 'treeKey'],
      [{ stacks: 'all' }, 'stacks'],
      [{ beatMs: 1 }, 'beatMs'],
      [{ lostAfterMs: 1e9 }, 'lostAfterMs'],
      [{ owner: null }, 'owner is null, not an object'],
    ]
    for (const [part, why] of bad) {
      const { frames, stream } = await open()
      stream.send([SPAWN, number(), { ...order, ...part }])
      await eventually('it is refused', () => frames.length > 0)
      expect(frames[0]?.[0]).toBe(REFUSED)
      expect(frames[0]?.[2]).toMatch(why)
    }
    expect(currentRuntime().nurseries()).toEqual([])
  })

  // Security: Fill a hosting root with actors
  test('refuses a priority above its own', async () => {
    // A test cannot take back a real change of priority.
    const priority = vi.spyOn(os, 'getPriority').mockReturnValue(10)
    syncBuiltinESMExports()
    onTestFinished(() => {
      priority.mockRestore()
      syncBuiltinESMExports()
    })
    const { frames, stream } = await open()
    stream.send([SPAWN, number(), { ...order, limits: { nice: 9 } }])
    await eventually('it answers', () => frames.length > 0)
    expect(frames[0]?.[0]).toBe(REFUSED)
    expect(frames[0]?.[2]).toMatch('limits.nice must be at least 10')
  })

  // Security: Spawn under a root without `allowSpawn`
  test('without allowSpawn does not support the spawn protocol', async () => {
    await rejoin()
    await expect(open()).rejects.toMatchObject({ name: 'UnsupportedProtocolError' })
  })

  test('closes only the stream that carries an invalid frame', async () => {
    for (const frame of [7, 'x', [], [99], [SPAWN], [SPAWN, 'short', order], [RESUME, number(), -1]]) {
      const talk = await open()
      talk.stream.send(frame)
      await eventually('it is ended', () => talk.closed)
    }
  })
})

describe('the frame parser', () => {
  const odd = [
    undefined,
    null,
    7,
    'x',
    [],
    {},
    [1],
    [2, 3],
    [3, 4, 5],
    [4, -1],
    [5, {}],
    [5, { type: 'boot' }],
    [200, 1],
  ]

  test.each(odd)('rejects %o from an owner and from a host', (frame) => {
    expect(() => parseOwnerFrame(frame)).toThrow(ProtocolError)
    expect(() => parseHostFrame(frame)).toThrow(ProtocolError)
  })

  test.each([
    [16, -1],
    [19, 1, { type: 'ready', target: { name: 'a', id: 'b', addresses: Array(9).fill('x') } }],
    [19, 1, { type: 'step', step: 'SIGQUIT', why: '' }],
    [19, 1, { type: 'exited', how: 'x', code: '0' }],
    [20, { type: 'described', request: 1, tree: 7 }],
    [20, { type: 'observed', items: [1] }],
    [21, 3, new Uint8Array(1)],
    [21, 1, new Uint8Array(70_000)],
  ])('rejects %o from a host', (...frame) => {
    expect(() => parseHostFrame(frame)).toThrow(ProtocolError)
  })
})
