// A process with a heap of 256 MiB gets values that would expand beyond it, and must go on serving.
import { describe, expect, test } from 'vitest'
import { joinMesh, NotGranted, topic, waitForActor } from '../../index.ts'
import { currentRuntime } from '../../nursery/runtime/actor-runtime.ts'
import { OPEN_CONTEXT } from '../../rpc/caller/portal.ts'
import { eventually } from '../support/eventually.ts'
import { useRuntimeDir } from '../support/runtime-dir.ts'
import { withLength } from './fixtures/frames.ts'
import { emptyMaps, repeated, startCappedShop, TOO_LARGE } from './fixtures/heap-cap.ts'
import {
  causeOf,
  EMPTY_MAP,
  expectRefusals,
  expectSharedBudget,
  fractions,
  items,
  MANY_HOLES,
  MIB,
  records,
  SLOW,
  testGatewayValues,
} from './fixtures/huge-values.ts'

useRuntimeDir()

describe('a gateway', () => {
  testGatewayValues('127.0.0.1:0')
})

describe('the ports of the mesh', () => {
  const join = () => joinMesh({ mesh: 'market', profile: 'wan' })

  test("refuse a member's huge values, and carry large honest ones", SLOW, async () => {
    await using root = await startCappedShop()
    await using _member = await join()
    const shop = await waitForActor('shop')
    await expectRefusals(shop)
    await using context = await shop[OPEN_CONTEXT]('shop#relay', [])
    await causeOf(context.stream().send(emptyMaps(2_000_000)))
    expect(await causeOf(context.result())).toMatchObject(TOO_LARGE)
    await expectSharedBudget(shop, emptyMaps(100_000), 64)
    await expectSharedBudget(shop, ['x'.repeat(60_000), 'y'.repeat(60_000)], 4_000)
    const honest = [fractions(5_000_000), records(800_000), 'x'.repeat(63 * MIB), new Uint8Array(63 * MIB)]
    for (const value of honest) expect(await shop.call('shop#size', value)).toBe(value.length)

    const heard = shop.call('shop#listen', 'news')
    await root.waitForLine('listening to news')
    await topic('news').publish(emptyMaps(1_000_000))
    await topic('news').publish('small')
    expect(await heard).toBe('small')
    await root.waitForLine('missed 1')
  })

  test('refuse a member without a grant, whatever protocol it speaks', SLOW, async () => {
    await using root = await startCappedShop('guarded')
    await using _member = await join()
    const shop = await waitForActor('shop')
    const value = emptyMaps(2_000_000)
    for (const args of [[value], [items(value)], [value.slice(0, 100_000)]])
      expect(await causeOf(shop.call('shop#size', ...args))).toBeInstanceOf(NotGranted)
    expect(await causeOf(shop.stream('shop#repeat', value).next())).toBeInstanceOf(NotGranted)
    expect(await causeOf(shop.call('greenroom#call', 'shop#size', {}, value))).toMatchObject(TOO_LARGE)
    const connection = await currentRuntime().network.connect(shop.id, root.addresses)
    const frames = Buffer.concat(Array.from({ length: 30 }, () => withLength(repeated(EMPTY_MAP, 100_000))))
    for (const name of ['lane', 'stream', 'discovery-early', 'discovery']) {
      const stream = await connection.newStream(`/greenroom/${name}/1`)
      stream.send(name === 'discovery' ? frames : withLength(MANY_HOLES))
      await eventually(`${name} is refused`, () => stream.status !== 'open', 60_000)
    }
    expect((await fetch(root.metricsUrl)).status).toBe(200)
  })
})
