import { existsSync } from 'node:fs'
import { join } from 'node:path'
import { describe, expect, test } from 'vitest'
import { currentActor, observeMesh, waitForActor } from '../../../index.ts'
import { rotateSecret } from '../../../admin.ts'
import { MIN_OVERLAP_MS } from '../../../discovery/admission/rotation.ts'
import { startNetwork } from '../../../node/network/network.ts'
import { openIdentity } from '../../../node/network/security/identity.ts'
import { askFor } from '../../hosts/fixtures/member-program.ts'
import { startMember } from '../../hosts/support/member.ts'
import { eventually } from '../../support/eventually.ts'
import { expectNothingLeft } from '../../support/expect-nothing-left.ts'
import { useRuntimeDir } from '../../support/runtime-dir.ts'
import { within } from '../../support/within.ts'
import { listen, machines, operate, secretOf, startOn, sees } from './support/machines.ts'

const runtime = useRuntimeDir()
expectNothingLeft()

describe('rotateSecret', () => {
  test('reaches a machine that was off and restarts without seeds', async () => {
    const { paths } = machines(runtime.path, 2)
    const [here = '', there = ''] = paths
    await operate(here, async () => {
      const before = await startOn(there, 'one')
      await eventually('it knows where this one is', () =>
        existsSync(join(there, 'state/greenroom/hosts.kept/addresses.json')),
      )
      await before.leave()
      await rotateSecret({ overlapMs: MIN_OVERLAP_MS })
      const until = Date.now() + MIN_OVERLAP_MS
      await eventually('the former secret opens nothing', () => Date.now() > until)
      const one = await startMember({
        name: 'one',
        runtimeDir: there,
        actors: [],
        startMethod: 'process',
        identity: 'kept',
        listen,
        join: [],
      })
      await eventually('it has the new secret', () => secretOf(there).equals(secretOf(here)), 20_000)
      await eventually('and sees this one', async () => await sees(one, 'operator'), 20_000)
      await one.leave()
    })
  })

  test('reaches actors of every start method, placed actors, warm pools and observers', async () => {
    const { paths, secret } = machines(runtime.path, 3)
    const [here = '', there = '', elsewhere = ''] = paths
    await operate(here, async () => {
      const host = await startOn(elsewhere, 'host', [], true)
      const one = await startOn(there, 'one')
      await eventually('its host is known', async () => await sees(one, 'host'))
      const kinds = [['process'], ['thread'], ['warm'], ['process', 'host']] as const
      for (const [i, [method, on]] of kinds.entries()) await one.startActor(`old ${i}`, method, on)
      await using observer = await observeMesh({ mesh: 'hosts' })
      const heard: string[] = []
      // A past event arrives only after the subscription, which the rotation must not overtake.
      const events = observer.events({ recent: 1 })
      await within('a past event', events.next())
      const following = (async () => {
        for await (const event of events) {
          if (event.type === 'rotated') heard.push(event.type)
          if (event.type === 'up' && event.actor.name.startsWith('young')) heard.push(event.actor.name)
          if (event.type === 'up' && event.actor.name === 'young 3') return
        }
      })()
      await eventually('the observer sees them', async () => (await observer.members()).length === 7)

      await rotateSecret({ overlapMs: 1_000 })
      for (const path of [there, elsewhere])
        await eventually('its machine keeps the new one', () => secretOf(path).equals(secretOf(here)))
      await eventually('the former one opens nothing', async () => {
        const outsider = await startNetwork({ identity: await openIdentity(), secret })
        const met = await outsider.connect(currentActor().id, currentActor().addresses).catch(() => undefined)
        await outsider.stop()
        return met === undefined
      })
      // some wait since before the change, others are started after it
      for (const [i, [method, on]] of kinds.entries()) await one.startActor(`young ${i}`, method, on)
      // nobody of these has dialled another one before
      const names = kinds.flatMap((_, i) => [`old ${i}`, `young ${i}`])
      for (const [i, name] of names.entries()) {
        const other = names[(i + 3) % names.length]!
        const portal = await waitForActor(name)
        expect(await within(`${name} reaches ${other}`, portal.run(askFor, other))).toBe((await waitForActor(other)).id)
      }
      // the observer has to dial for this: it has asked none of them before
      for (const member of (await observer.members()).filter(({ name }) => names.includes(name)))
        expect(await observer.portal(member).call('member#whoAmI')).toBe(member.id)
      await within('what the observer followed', following)
      expect(heard).toEqual(['rotated', 'young 0', 'young 1', 'young 2', 'young 3'])
      await one.leave()
      await host.leave()
    })
  })
})

test('a seed without a peer id works by DNS name or address, also after another root takes its port', async () => {
  const { paths } = machines(runtime.path, 3)
  const [here = '', there = '', elsewhere = ''] = paths
  await operate(here, async () => {
    const portOf = (addresses: readonly string[]): string => /\/tcp\/(\d+)/.exec(addresses.join(' '))?.[1] ?? ''
    const port = portOf(currentActor().addresses)
    const first = await startMember({
      name: 'first',
      runtimeDir: there,
      listen,
      join: [`/dns4/localhost/tcp/${port}`],
    })
    await eventually('it has met who is there', async () => await sees(first, 'operator'))
    const place = `/ip4/127.0.0.1/tcp/${portOf(first.addresses)}`
    const early = await startMember({ name: 'early', runtimeDir: elsewhere, listen, join: [place] })
    await eventually('an address will do', async () => await sees(early, 'operator'))
    await first.leave()
    // somebody else, with another peer id, at the same place
    const second = await startMember({ name: 'second', runtimeDir: there, listen: [place], join: [] })
    await eventually(
      'the newcomer is met',
      async () => (await sees(early, 'second')) && (await sees(second, 'operator')),
      30_000,
    )
    await early.leave()
    await second.leave()
  })
})
