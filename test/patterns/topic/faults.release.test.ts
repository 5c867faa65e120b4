import { execFileSync } from 'node:child_process'
import { randomBytes } from 'node:crypto'
import { mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { describe, expect, test } from 'vitest'
import { openNursery, run, type RunOptions } from '../../../index.ts'
import { expectNothingLeft } from '../../support/expect-nothing-left.ts'
import { fixtureSource } from '../../support/fixture-source.ts'
import { deadline } from '../../support/headroom.ts'
import { INSTALL_MS } from '../../support/installed.ts'
import { lastReleaseBuild } from '../../support/last-release.ts'
import { useRuntimeDir } from '../../support/runtime-dir.ts'
import { shareSecret } from '../../hosts/support/member.ts'
import { makeNetwork, type Network, whyNoNetwork } from '../../hosts/support/network.ts'
import { listen, news, pid, send, type Tally, tally } from './fixtures/news.ts'
import { complete, startMember } from './support/members.ts'

const runtimeDir = useRuntimeDir()
expectNothingLeft()

test('a frozen child delays other subscribers only briefly, and counts exactly what it missed', async () => {
  await run(() =>
    openNursery(async (nursery) => {
      const child = await nursery.startActor('frozen', { modules: [news] })
      await Promise.all([child.run(listen, 'flood', 3_000), listen('flood', 3_000)])
      const id = await child.run(pid)
      process.kill(id, 'SIGSTOP')
      await send('flood', 3_000, 10_000)
      expect(await tally()).toEqual(complete(3_000))
      process.kill(id, 'SIGCONT')
      const { received, missed, misplaced } = await child.run(tally)
      expect([received + missed, misplaced]).toEqual([3_000, 0])
      // The root keeps 16 MiB for it.
      expect(received).toBeGreaterThan(1_000)
      expect(received).toBeLessThan(1_700)
      nursery.cancel()
    }),
  )
})

test(
  'the last release and this build receive each other, and count their losses',
  async () => {
    const index = pathToFileURL(join(await lastReleaseBuild(), 'index.ts')).href
    writeFileSync(join(runtimeDir.path, 'package.json'), '{ "name": "news", "type": "module" }')
    for (const name of ['member', 'news']) {
      const source = fixtureSource(new URL(`fixtures/${name}.ts`, import.meta.url), index)
      writeFileSync(join(runtimeDir.path, `${name}.ts`), source)
    }
    await using old = await startMember({ profile: 'lan' }, { fromModules: true }, join(runtimeDir.path, 'member.ts'))
    await using current = await startMember({ profile: 'lan' })
    for (const [name, writer, reader] of [
      ['up', old, current],
      ['down', current, old],
    ] as const) {
      for (const [count, bytes] of [
        [1, 0],
        [20_000, 100],
        [5, 900_000],
      ] as const) {
        // While a topic is new, a later subscription may also get its first messages.
        await reader.ask('listen', `${name}/${count}`, count)
        await writer.ask('send', `${name}/${count}`, count, bytes)
        expect(await reader.ask('tally')).toEqual(complete(count))
      }
      await reader.ask('listen', name, 3_000)
      reader.program.kill('SIGSTOP')
      await writer.ask('send', name, 3_000, 10_000)
      reader.program.kill('SIGCONT')
      const { received, missed, misplaced } = (await reader.ask('tally')) as Tally
      expect([received + missed, missed > 0, misplaced]).toEqual([3_000, true, 0])
    }
  },
  INSTALL_MS,
)

const reason = whyNoNetwork()

describe.skipIf(reason !== undefined)(
  `between hosts${reason === undefined ? '' : ` (${reason})`}`,
  { timeout: deadline(120_000) },
  () => {
    const secret = randomBytes(32)
    async function startOn(network: Network, index: number, options: RunOptions) {
      const { address, command } = network.hosts[index]!
      const directory = join(runtimeDir.path, `host${index}`)
      mkdirSync(directory, { mode: 0o700 })
      shareSecret('news', [directory], secret)
      const env = { XDG_RUNTIME_DIR: directory, XDG_STATE_HOME: join(directory, 'state') }
      return await startMember({ listen: [`${address}:4001`], ...options }, { command, env })
    }

    test('messages lost in a partition are counted when it heals', async () => {
      using network = makeNetwork(2)
      await using reader = await startOn(network, 0, { profile: 'loopback' })
      await using writer = await startOn(network, 1, { profile: 'loopback', name: 'writer', join: reader.addresses })
      await reader.ask('listen', 'cut', 35)
      await writer.ask('send', 'cut', 5)
      await writer.ask('flush')
      network.split([network.hosts[0]!], [network.hosts[1]!])
      await Promise.all([reader, writer].map(({ program }) => program.waitForLine('"type":"down"', 30_000)))
      await writer.ask('send', 'cut', 30)
      network.heal()
      expect(await reader.ask('tally')).toEqual({ received: 5, missed: 30, misplaced: 0 })
      // The count can arrive first, but a new subscription waits only for the roots that are listed.
      await reader.ask('meet', 'writer')
      await reader.ask('listen', 'cut', 3)
      await writer.ask('send', 'cut', 3)
      expect(await reader.ask('tally')).toEqual(complete(3))
    })

    test.each([
      ['the publisher counts as dead', 'loopback'],
      ['its announcement is held up', 'wan'],
    ] as const)('a subscription made in a partition counts its loss, if %s', async (_, profile) => {
      using network = makeNetwork(2)
      await using reader = await startOn(network, 0, { profile })
      await using writer = await startOn(network, 1, { profile, name: 'writer', join: reader.addresses })
      await reader.ask('listen', 'other', 2)
      await writer.ask('send', 'cut', 5)
      await writer.ask('send', 'other', 1)
      await writer.ask('flush')
      network.split([network.hosts[0]!], [network.hosts[1]!])
      if (profile === 'loopback')
        await reader.program.waitForLine("writer has died or is cut off: its last messages on topic 'other'", 30_000)
      await reader.ask('listen', 'cut', 30)
      await writer.ask('send', 'cut', 30)
      network.heal()
      const { received, missed } = (await reader.ask('tally')) as Tally
      expect(received + missed).toBe(30)
    })

    const limitRate = (network: Network, rate: string): void => {
      const [program, ...prefix] = network.hosts[0]!.command
      execFileSync(program!, [...prefix, ...`tc qdisc add dev eth0 root tbf rate ${rate} burst 8k limit 4m`.split(' ')])
    }

    test('a slow link holds back no publisher, and its subscriber counts what was left at the end', async () => {
      using network = makeNetwork(2)
      const writer = await startOn(network, 0, { profile: 'lan' })
      await using reader = await startOn(network, 1, { profile: 'lan', join: writer.addresses })
      await reader.ask('listen', 'flood', 40_000)
      limitRate(network, '1mbit')
      // The link would need over five minutes.
      await writer.ask('send', 'flood', 40_000, 1_000)
      writer.program.endInput()
      await writer.program.waitForLine('topic messages had not reached all subscribers', 20_000)
      await writer.program.waitForExit()
      const { received, missed, misplaced } = (await reader.ask('tally')) as Tally
      expect([received + missed, misplaced]).toEqual([40_000, 0])
    })

    test.each(['main returns', 'it is drained'])(
      'a publisher sends its queue over a slow link when %s',
      async (how) => {
        using network = makeNetwork(2)
        await using writer = await startOn(network, 0, { profile: 'lan', drainMs: 30_000 })
        await using reader = await startOn(network, 1, { profile: 'lan', join: writer.addresses })
        await reader.ask('listen', 'last', 1_500)
        limitRate(network, '4mbit')
        await writer.ask('send', 'last', 1_500, 1_000)
        if (how === 'main returns') writer.program.endInput()
        else writer.program.kill('SIGTERM')
        expect(await reader.ask('tally')).toEqual(complete(1_500))
      },
    )

    test('a flood loses nothing and raises no suspicion, on a fast link and on one of 1 Mbit/s', async () => {
      using network = makeNetwork(2)
      await using reader = await startOn(network, 0, { profile: 'lan' })
      await using writer = await startOn(network, 1, { profile: 'lan', join: reader.addresses })
      const flood = async (count: number): Promise<void> => {
        await reader.ask('listen', 'flood', count)
        await writer.ask('send', 'flood', count, 100)
        expect(await reader.ask('tally')).toEqual(complete(count))
        expect([...reader.accusations(), ...writer.accusations()]).toEqual([])
      }
      const [program, ...prefix] = network.hosts[1]!.command
      const shape = (how: string): unknown => execFileSync(program!, [...prefix, 'tc', 'qdisc', ...how.split(' ')])
      shape('add dev eth0 root tbf rate 1mbit burst 8k limit 4m')
      // Single messages pass quickly, which must not be taken for a fast link.
      for (let i = 0; i < 25; i++) await flood(1)
      await flood(5_000)
      shape('del dev eth0 root')
      await flood(500_000)
    })
  },
)
