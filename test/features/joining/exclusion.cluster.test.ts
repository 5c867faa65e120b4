import { describe, expect, test, vi } from 'vitest'
import { currentActor, findActor, invite, observeMesh, waitForActor } from '../../../index.ts'
import { acceptInvitation, bannedMembers, banMember, rotateSecret, unbanMember } from '../../../admin.ts'
import { discovery, type DiscoveryEvent } from '../../../observe.ts'
import { rest } from '../../hosts/fixtures/member-program.ts'
import { startMember } from '../../hosts/support/member.ts'
import { eventually } from '../../support/eventually.ts'
import { deadline } from '../../support/headroom.ts'
import { expectNothingLeft } from '../../support/expect-nothing-left.ts'
import { useRuntimeDir } from '../../support/runtime-dir.ts'
import { listen, machines, operate, on, secretOf, startOn, sees } from './support/machines.ts'

vi.setConfig({ testTimeout: deadline(240_000) })

const runtime = useRuntimeDir()
expectNothingLeft()

describe('banMember', () => {
  // Security: Stay or return after a ban
  test('cuts a member off everywhere, over restarts, until it is unbanned and invited', async () => {
    const { paths } = machines(runtime.path, 3)
    const [here = '', there = '', elsewhere = ''] = paths
    await operate(here, async () => {
      const [first, ill] = await Promise.all([startOn(there, 'one', ['ann']), startOn(elsewhere, 'ill', ['its child'])])
      let one = first
      await eventually('all see all', async () => (await sees(one, 'its child')) && (await sees(ill, 'ann')))
      const inviteIll = async (): Promise<void> => {
        const addresses = currentActor().addresses.filter((address) => address.includes('/tcp/'))
        const invitation = await invite('hosts', { addresses })
        await on(elsewhere, async () => {
          await acceptInvitation(invitation)
        })
      }
      await inviteIll()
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
      await inviteIll()
      await listening
      expect(events.map(({ type }) => type)).toEqual(['banned', 'unbanned'])
      await eventually('it is back', async () => (await sees(one, 'ill')) && (await sees(again, 'operator')), 30_000)
      await again.leave()
      await one.leave()
    })
  })

  // Security: Get the new secret through another root of its machine
  test('gives the new secret to no root of that machine, whether it runs or not', async () => {
    const { paths, secret } = machines(runtime.path, 3)
    const [here = '', there = '', laptop = ''] = paths
    await operate(here, async () => {
      const one = await startOn(there, 'one')
      const [ill, running, absent] = [
        await startOn(laptop, 'ill'),
        await startOn(laptop, 'app'),
        await startOn(laptop, 'job'),
      ]
      await eventually('all are seen', async () => (await sees(one, 'job')) && (await findActor('job')) !== undefined)
      await absent.leave()
      expect(await banMember('ill')).toMatchObject({ epoch: 1, others: ['app'], confirmed: ['one'], unconfirmed: [] })
      await eventually('the other has saved it', () => secretOf(there).equals(secretOf(here)))
      const join = one.addresses.filter((address) => address.includes('/tcp/'))
      const back = await startMember({ name: 'job', runtimeDir: laptop, identity: 'kept', listen, join })
      expect(back.id).toBe(absent.id)
      await eventually('it is told', () => back.output.includes("'greenroom invite --mesh hosts'"), 30_000)
      await eventually('the running one is cut off', async () => !(await sees(one, 'app')))
      expect(bannedMembers().map(({ name }) => name)).toEqual(['ill', 'app'])
      await unbanMember('ill')
      expect(bannedMembers()).toEqual([])
      expect([secretOf(laptop).equals(secret), secretOf(here).equals(secret)]).toEqual([true, false])
      await Promise.all([ill, running, back].map(async (root) => await root.leave()))
      await one.leave()
    })
  })
})

// Security: Stay after joining during the overlap
test('a member that joins with the old secret during the overlap is dropped after it, and needs a new invitation', async () => {
  const { paths, secret } = machines(runtime.path, 2)
  const [here = '', elsewhere = ''] = paths
  await operate(here, async () => {
    const addresses = currentActor().addresses.filter((address) => address.includes('/tcp/'))
    const joinThere = async (): Promise<void> => {
      const invitation = await invite('hosts', { addresses })
      await on(elsewhere, async () => {
        await acceptInvitation(invitation)
      })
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
})
