import { mkdirSync, readdirSync, statSync } from 'node:fs'
import { join } from 'node:path'
import { describe, expect, test } from 'vitest'
import { currentActor, invite, observeMesh, waitForActor } from '../../../index.ts'
import { acceptInvitation, banMember, rotateSecret } from '../../../admin.ts'
import { MAX_ANCESTORS } from '../../../discovery/admission/rotation.ts'
import { startNetwork } from '../../../node/network/network.ts'
import { openIdentity } from '../../../node/network/security/identity.ts'
import { rest, whoAmI } from '../../hosts/fixtures/member-program.ts'
import { startMember } from '../../hosts/support/member.ts'
import { eventually } from '../../support/eventually.ts'
import { expectNothingLeft } from '../../support/expect-nothing-left.ts'
import { useRuntimeDir } from '../../support/runtime-dir.ts'
import { listen, machines, operate, on, directoryOf, secretOf, startOn, sees } from './support/machines.ts'

const runtime = useRuntimeDir()
expectNothingLeft()

describe('rotateSecret', () => {
  // Security: Return after missing a rotation
  test('keeps calls running, reaches old and new actors, and lets a frozen member catch up', async () => {
    const { paths, secret } = machines(runtime.path, 3)
    const [here = '', there = '', elsewhere = ''] = paths
    await operate(here, async () => {
      const one = await startOn(there, 'one', ['called', 'uncalled'])
      const away = await startOn(elsewhere, 'away', ['asleep'])
      const called = await waitForActor('called')
      await waitForActor('asleep')
      let ended = false
      const call = called
        .run(rest)
        .catch(() => {})
        .finally(() => {
          ended = true
        })
      await eventually('the frozen one was seen by all', async () => await sees(one, 'away'))
      away.freeze()
      const { confirmed, epoch } = await rotateSecret({ overlapMs: 1_000 })
      expect({ confirmed, epoch }).toEqual({ confirmed: ['one'], epoch: 1 })
      await eventually('the other machine keeps the new one', () => secretOf(there).equals(secretOf(here)))
      expect(secretOf(here).equals(secret)).toBe(false)
      expect(secretOf(elsewhere).equals(secret)).toBe(true)
      for (const path of [here, there])
        for (const file of readdirSync(directoryOf(path)).filter((name) => !/^(roots|keys|invitations)$/.test(name)))
          expect([file, statSync(join(directoryOf(path), file)).mode & 0o777]).toEqual([file, 0o600])

      const outsider = await startNetwork({ identity: await openIdentity(), secret })
      const { id, addresses } = currentActor()
      await eventually('the former secret opens nothing', async () => {
        const met = await outsider.connect(id, addresses).catch(() => undefined)
        met?.abort(new Error('that was all'))
        return met === undefined
      })
      await outsider.stop()
      // neither of them has been dialled from here before
      const uncalled = await waitForActor('uncalled')
      expect(await uncalled.run(whoAmI)).toBe(uncalled.id)
      const { id: young } = await one.startActor('young', 'process')
      expect(await (await waitForActor('young')).run(whoAmI)).toBe(young)
      expect(ended).toBe(false)

      away.thaw()
      await eventually('who was away has the new secret', () => secretOf(elsewhere).equals(secretOf(here)), 30_000)
      await eventually('and is back', async () => (await sees(one, 'asleep')) && (await sees(away, 'young')), 30_000)
      expect((await away.find('young')).answer).toBe(young)
      expect((await (await waitForActor('asleep')).run(whoAmI)).length).toBeGreaterThan(0)
      await one.leave()
      await away.leave()
      await call
    })
  })
})

describe('banMember', () => {
  // Security: Return under a new identity
  test('keeps the next secret from the banned member', async () => {
    const { paths, secret } = machines(runtime.path, 2)
    const [here = '', elsewhere = ''] = paths
    await operate(here, async () => {
      const ill = await startOn(elsewhere, 'ill')
      await eventually('it is there', async () => await sees(ill, 'operator'))
      await expect(banMember('nobody')).rejects.toMatchObject({ code: 'UNKNOWN_MEMBER' })
      await expect(banMember('operator')).rejects.toThrow('cannot ban itself')
      await banMember(ill.id)
      await rotateSecret({ overlapMs: 1_000 })
      await eventually('it is alone', async () => !(await sees(ill, 'operator')), 30_000)
      expect(secretOf(elsewhere).equals(secret)).toBe(true)
      await ill.kill()
      const other = await startMember({
        name: 'other',
        runtimeDir: elsewhere,
        listen,
        join: [...currentActor().addresses],
      })
      expect(await sees(other, 'operator')).toBe(false)
      await eventually('it was refused', () => other.output.includes('was not known here'), 20_000)
      expect(secretOf(elsewhere).equals(secret)).toBe(true)
      await other.leave()
      await on(elsewhere, async () => {
        const message = expect.stringContaining("'greenroom invite --mesh hosts'")
        const addresses = [...currentActor().addresses]
        const looking = observeMesh({ mesh: 'hosts', join: addresses })
        await expect(looking).rejects.toMatchObject({ code: 'SECRET_CHANGED', message })
      })
    })
  })
})

test('a machine that missed more rotations than are remembered rejoins with a new invitation', async () => {
  const { paths } = machines(runtime.path, 1)
  const [here = ''] = paths
  const elsewhere = join(runtime.path, 'joined')
  mkdirSync(elsewhere, { mode: 0o700 })
  await operate(here, async () => {
    const addresses = currentActor().addresses.filter((address) => address.includes('/tcp/'))
    const joinAndLook = async (invitation: string): Promise<void> =>
      await on(elsewhere, async () => {
        await acceptInvitation(invitation)
        await using observer = await observeMesh({ mesh: 'hosts' })
        expect((await observer.members()).map(({ name }) => name)).toEqual(['operator'])
      })
    await joinAndLook(await invite('hosts', { addresses }))
    for (let i = 0; i <= MAX_ANCESTORS; i++) await rotateSecret({ overlapMs: 1_000 })
    await on(elsewhere, async () => {
      await expect(observeMesh({ mesh: 'hosts' })).rejects.toMatchObject({ code: 'SECRET_CHANGED' })
    })
    await joinAndLook(await invite('hosts', { addresses }))
  })
})
