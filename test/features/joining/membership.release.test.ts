import { existsSync } from 'node:fs'
import { join } from 'node:path'
import { describe, expect, test } from 'vitest'
import {
  acceptInvitation,
  bannedMembers,
  banMember,
  currentActor,
  discovery,
  type DiscoveryEvent,
  findActor,
  invite,
  observeMesh,
  rotateSecret,
  unbanMember,
  waitForActor,
} from '../../../index.ts'
import { MIN_OVERLAP_MS } from '../../../discovery/admission/rotation.ts'
import { startNetwork } from '../../../node/network/network.ts'
import { openIdentity } from '../../../node/network/security/identity.ts'
import { askFor, rest } from '../../hosts/fixtures/member-program.ts'
import { startMember } from '../../hosts/support/member.ts'
import { eventually } from '../../support/eventually.ts'
import { deadline } from '../../support/headroom.ts'
import { expectNothingLeft } from '../../support/expect-nothing-left.ts'
import { useRuntimeDir } from '../../support/runtime-dir.ts'
import { within } from '../../support/within.ts'
import { listen, machines, operate, on, secretOf, startOn, sees } from './support/machines.ts'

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

describe('banMember', () => {
  // Security: Stay or return after a ban
  test('cuts a member off everywhere, over restarts, until unbanMember lets it back', async () => {
    const { paths } = machines(runtime.path, 3)
    const [here = '', there = '', elsewhere = ''] = paths
    await operate(here, async () => {
      const [first, ill] = await Promise.all([startOn(there, 'one', ['ann']), startOn(elsewhere, 'ill', ['its child'])])
      let one = first
      await eventually('all see all', async () => (await sees(one, 'its child')) && (await sees(ill, 'ann')))
      const events: DiscoveryEvent[] = []
      const hear = async (): Promise<void> => {
        for await (const event of discovery.events()) {
          if (event.type === 'banned' || event.type === 'unbanned') events.push(event)
          if (event.type === 'unbanned') return
        }
      }
      const listening = hear()
      const call = (await waitForActor('its child')).run(rest).catch((error: unknown) => error)
      const { member, confirmed } = await banMember('ill', { reason: 'it was stolen' })
      expect(member).toMatchObject({ id: ill.id, name: 'ill', why: 'it was stolen', by: { name: 'operator' } })
      expect(confirmed).toContain('one')
      expect(bannedMembers()).toEqual([member])
      expect(await (await observeMesh()).bans()).toEqual([member])
      expect(await call).toMatchObject({ code: 'ACTOR_DIED' })
      expect(await findActor('its child')).toBeUndefined()
      await eventually('it is gone', async () => !(await sees(one, 'ill')) && !(await sees(one, 'its child')))
      await eventually('it is alone', async () => !(await sees(ill, 'operator')) && !(await sees(ill, 'one')), 30_000)

      await Promise.all([one.leave(), ill.kill()])
      one = await startOn(there, 'one', ['ann'])
      const again = await startMember({
        name: 'ill',
        runtimeDir: elsewhere,
        identity: 'kept',
        listen,
        join: one.addresses.filter((address) => address.includes('/tcp/')),
      })
      expect(again.id).toBe(ill.id)
      expect(await sees(again, 'one')).toBe(false)
      expect(await sees(one, 'ill')).toBe(false)

      await unbanMember('ill')
      await listening
      expect(events.map(({ type }) => type)).toEqual(['banned', 'unbanned'])
      await eventually('it is back', async () => (await sees(one, 'ill')) && (await sees(again, 'operator')), 30_000)
      await again.leave()
      await one.leave()
    })
  }, 180_000)
})

// Security: Stay after joining during the overlap
test('a member that joins with the old secret during the overlap is dropped after it, and needs a new invitation', async () => {
  const { paths, secret } = machines(runtime.path, 2)
  const [here = '', elsewhere = ''] = paths
  await operate(here, async () => {
    const addresses = currentActor().addresses.filter((address) => address.includes('/tcp/'))
    const joinThere = async (): Promise<void> => {
      const invitation = await invite('hosts', { addresses })
      await on(elsewhere, async () => void (await acceptInvitation(invitation)))
    }
    // nothing runs there yet, so nobody knows a program of that machine
    await joinThere()
    const { until } = await rotateSecret({ overlapMs: deadline(8_000) })
    const advice = "'greenroom invite --mesh hosts'"
    const identity = 'kept'
    const late = await startMember({ name: 'late', runtimeDir: elsewhere, listen, join: addresses, identity })
    await eventually('it is there by the former secret', async () => await sees(late, 'operator'), 20_000)
    await on(elsewhere, async () => {
      // by the former secret, as long as that opens connections
      await using observer = await observeMesh({ mesh: 'hosts', join: addresses })
      expect((await observer.members()).length).toBeGreaterThan(0)
    })
    expect(await findActor('late')).toBeDefined()
    await eventually('it hears that it is not told', () => late.output.includes(advice), 20_000)
    await eventually('it is out', async () => (await findActor('late')) === undefined, 40_000)
    expect(Date.now()).toBeGreaterThanOrEqual(until)
    await eventually('it is alone', async () => !(await sees(late, 'operator')), 30_000)

    await late.kill()

    await rotateSecret({ overlapMs: 1_000 })
    const again = await startMember({ name: 'late', runtimeDir: elsewhere, listen, join: addresses, identity })
    expect(again.id).toBe(late.id)
    await eventually('it is refused at the door', () => again.output.includes('was not known here'), 20_000)
    expect(secretOf(elsewhere).equals(secret)).toBe(true)
    await joinThere()
    await eventually('it is back by itself', async () => await sees(again, 'operator'), 40_000)
    await again.leave()
  })
}, 240_000)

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
