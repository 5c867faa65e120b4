import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { beforeAll, describe, expect, test } from 'vitest'
import { expectNothingLeft } from '../../support/expect-nothing-left.ts'
import { INSTALL_MS } from '../../support/installed.ts'
import { Machine } from '../../support/machine.ts'
import { lastReleaseBuild } from '../../support/last-release.ts'
import { useRuntimeDir } from '../../support/runtime-dir.ts'
import { expectMembers, secretOf, STOLEN } from '../support/reboot.ts'

const runtime = useRuntimeDir()
expectNothingLeft()

const machine = (name: string): Machine => new Machine(join(runtime.path, name))

describe('a founder', () => {
  test('keeps its rotated secret, identity, bans, addresses and invitation counts over a reboot', async () => {
    const [a, b] = [machine('a'), machine('b')]
    const before = await a.up('a')
    expect(before.founded).toBe(true)
    await a.run('rotate')
    await a.run('ban', STOLEN)
    const invitation = await a.invite(before, '--uses', '2')
    await b.run('join', invitation)
    const member = await b.up('b')
    await expectMembers(a, 'a', 'b')
    await before.stop()
    a.clearRuntime()
    expect(readFileSync(join(a.state, 'studio.kept/addresses.json'), 'utf8')).toContain(member.id)

    const after = await a.up('a', before)
    expect(after).toMatchObject({ id: before.id, founded: false })
    await expectMembers(a, 'a', 'b')
    expect(await a.run('ban', '--json')).toContain(STOLEN)
    await machine('c').run('join', invitation)
    expect(await machine('d').fail('join', invitation)).toContain('2 times already')
    await Promise.all([after.stop(), member.stop()])
  })
})

describe('with the last release on the same machine', () => {
  let build: string
  beforeAll(async () => {
    build = await lastReleaseBuild()
  }, INSTALL_MS)

  test('both builds open its mesh after a reboot', async () => {
    const a = machine('a')
    const old = a.with({ build })
    const before = await old.up('a')
    await old.run('rotate')
    await old.run('ban', STOLEN)
    const invitation = await old.invite(before, '--uses', '3')
    for (const name of ['b', 'c']) await machine(name).run('join', invitation)
    const secret = secretOf(a)
    await before.stop()
    await (await a.up('a')).stop()

    for (const one of [old, a]) {
      a.clearRuntime()
      const after = await one.up('a', before)
      expect([after.id, secretOf(a)]).toEqual([before.id, secret])
      expect(await one.run('ban', '--json')).toContain(STOLEN)
      await after.stop()
    }
    const peer = await a.up('a', before)
    await machine('d').run('join', invitation)
    expect(await machine('e').fail('join', invitation)).toContain('3 times already')
    await peer.stop()
  })
})
