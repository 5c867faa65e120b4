import { describe, expect, test } from 'vitest'
import { expectNothingLeft } from '../../support/expect-nothing-left.ts'
import { deadline } from '../../support/headroom.ts'
import { whyNoNetwork } from '../support/network.ts'
import { CLIENT, Star, STEP_MS } from './support/star.ts'

const reason = whyNoNetwork()

describe.skipIf(reason !== undefined)(
  `a program that is relayed${reason === undefined ? '' : `: ${reason}`}`,
  { timeout: deadline(180_000) },
  () => {
    expectNothingLeft()

    test('uses each feature, and the command shows its entities and runs', async () => {
      using star = new Star('alpha', 'depot', 'guest')
      await star.open('--gateway', '0.0.0.0:4002')
      await star.up('alpha', '--allow-spawn')
      await star.startDepot()
      const subscriber = await star.command('alpha', 'subscribe', 'news', '--first', '2')
      const expected = {
        call: 'till',
        stream: 500,
        shortStreams: 200,
        context: '1,300000,2',
        value: 5_000_000,
        service: 'till',
        broadcast: 'fulfilled',
        placement: 'placed',
        pool: 7,
        claim: 'held',
        singleton: 'client',
        topic: 'flushed',
        entity: 5,
        workflow: 'depot',
      }
      const client = await star.start('laptop', CLIENT, ...Object.keys(expected))
      await client.waitForExit(2 * STEP_MS)
      expect(client.stdout).toEqual(Object.entries(expected).map(([name, result]) => `${name}: ${result}`))
      await subscriber.waitForLine('open', STEP_MS)
      await star.greenroom('publish', 'news', '"closed"')
      await subscriber.waitForLine('closed', STEP_MS)
      const guest = await star.on('hub', 'invite', '--can', 'call stock#whoami')
      await star.on('guest', 'join', guest)
      expect(await star.on('guest', 'call', 'till', 'stock#whoami')).toContain('till')

      expect(await star.greenroom('entities', 'show', 'account', 'ada')).toContain('cents')
      await star.greenroom('entities', 'set', 'account', 'ada', '{"cents":9}')
      expect(await star.greenroom('entities', 'list', 'account')).toContain('ada')
      await star.greenroom('entities', 'delete', 'account', 'ada')
      expect(await star.greenroom('runs', 'list', 'order')).toContain('waiting')
      await star.greenroom('runs', 'signal', 'order', '2', 'approval')
      await star.greenroom('runs', 'show', 'order', '2')
      await star.greenroom('runs', 'retry', 'order', '1', '--from-start')
      await star.greenroom('runs', 'cancel', 'order', '3')
      await star.greenroom('runs', 'kill', 'order', '4')
      await star.greenroom('runs', 'pause', 'order')
      await star.greenroom('runs', 'resume', 'order')
    })

    test('stalls for as long as a chaos partition of its relay lasts', async () => {
      using star = new Star('depot')
      // Under `lan`, the partition would be long enough for a verdict.
      await star.open('--allow-chaos', '--profile', 'wan')
      await star.startDepot({ allowChaos: true })
      const client = await star.start('laptop', CLIENT, 'partition')
      expect(await client.waitForLine('partition:', STEP_MS)).toBe('partition: 1')
    })

    test.for(['SIGTERM', 'SIGKILL'] as const)('and the command name a relay that has ended by %s', async (signal) => {
      using star = new Star('depot')
      const hub = await star.open()
      const depot = await star.startDepot()
      const command = await star.command('laptop', 'call', 'till', 'stock#nap')
      await depot.waitForLine('napping', STEP_MS)
      const client = await star.start('laptop', CLIENT, 'nap')
      await expect.poll(() => depot.stdout.join(), { timeout: deadline(STEP_MS) }).toMatch(/napping.*napping/)
      hub.kill(signal)
      for (const caller of [client, command])
        expect.soft(await caller.waitForLine('may have run', STEP_MS)).toMatch(/relay hub \(\w+\) has stopped/)
    })
  },
)
