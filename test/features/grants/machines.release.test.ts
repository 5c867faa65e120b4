import { copyFile, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { afterEach, expect, test, vi } from 'vitest'
import { currentActor, joinMesh, openNursery, openPool, waitForActor } from '../../../index.ts'
import { runChaos } from '../../../testing/index.ts'
import { greenroomWith } from '../../cli/support/greenroom.ts'
import { eventually } from '../../support/eventually.ts'
import { watchLeftovers } from '../../support/expect-nothing-left.ts'
import { deadline } from '../../support/headroom.ts'
import { ROOT_IS_UP } from '../../support/lines.ts'
import { startProgram } from '../../support/program.ts'
import { lastReleaseBuild } from '../../support/last-release.ts'
import { useRuntimeDir } from '../../support/runtime-dir.ts'
import { announce, price, priceAt, priceThrough, shop } from './fixtures/shop.ts'
import { type Machine, machineIn, refusalOf, startMember } from './support/members.ts'

const directory = useRuntimeDir()
const allowSpawn = { directory: join(import.meta.dirname, '../../..') }
const machine = (name: string): Machine => machineIn(directory.path, name)
vi.setConfig({ testTimeout: deadline(180_000) })
afterEach(() => void vi.unstubAllEnvs())

function moveTo(env: Machine): void {
  for (const [name, value] of Object.entries(env)) vi.stubEnv(name, value)
}

/** Runs the command, and returns all its output. */
async function command(env: Machine, code: number, ...args: string[]): Promise<string> {
  const ran = await greenroomWith(env, ...args)
  const output = [ran.stdout, ran.stderr].join('\n')
  expect({ code: ran.code, output }).toEqual({ code, output })
  return output
}

test('the command grants, accepts, lists and revokes, across restarts, and the history shows it', async () => {
  const [a, b] = [machine('a'), machine('b')]
  const options = { name: 'shop', grants: 'required', history: true } as const
  const call = (address: string, code: number): Promise<string> =>
    command({ ...b, GREENROOM_JOIN: address } as Machine, code, 'call', 'shop', 'shop#price')
  {
    await using owner = await startMember(a, options)
    expect(await command(a, 0, 'call', 'shop', 'shop#refund')).toContain('refunded')
    expect(await call(owner.address, 5)).toContain("greenroom grant ID 'call shop#price' --at 'shop'")
    const remote = { ...b, GREENROOM_JOIN: owner.address }
    for (const args of [['logs'], ['events', '--type', 'ended'], ['history']])
      expect(await command(remote, 1, ...args, '--timeout', '30s')).toMatch(/the right '\w+' is missing/)
  }
  const [holder] = /12D3\w+/.exec(await command(b, 0, 'can'))!
  const printed = await command(a, 0, 'grant', holder, 'call shop#price', '--at', 'shop', '--expires', '1h')
  expect(await command(a, 1, 'grant', '--accept', printed)).toContain(`it is for ${holder}`)
  const [id] = /\b[\da-f]{24}\b/.exec(await command(b, 0, 'grant', '--accept', printed))!
  expect(await command(b, 0, 'can')).toMatch(new RegExp(`${id} +this machine +shop on .* call shop#price`))
  {
    await using owner = await startMember(a, options)
    expect(await call(owner.address, 0)).toContain('9 at shop')
    await command(a, 0, 'revoke', holder, '--reason', 'unpaid')
    expect(await call(owner.address, 5)).toContain(`grant ${id} was revoked: unpaid`)
  }
  const revocationOf = (env: Machine, grant: string): string =>
    join(env.XDG_STATE_HOME, 'greenroom/market.kept/grants', `${grant}.revoked`)
  {
    // A valid revocation of another machine's grant, under this grant's name.
    const [other] = /\b[\da-f]{24}\b/.exec(await command(b, 0, 'grant', holder, 'see'))!
    await command(b, 0, 'revoke', other)
    await copyFile(revocationOf(b, other), revocationOf(a, id))
    await using owner = await startMember(a, options)
    expect(await call(owner.address, 5)).toContain('was revoked')
  }
  await writeFile(revocationOf(a, id), 'damaged')
  await using owner = await startMember(a, options)
  expect(await call(owner.address, 5)).toContain('was revoked')
  expect(await command(a, 0, 'history')).toMatch(
    /lacks the right call shop#price.*granted call shop#price.*revoked call shop#price/s,
  )
})

test('a tree that was down learns of a revocation from a third machine', async () => {
  const options = { name: 'shop', grants: 'required' } as const
  await using witness = await startMember(machine('c'), { name: 'witness' })
  const seeds = { join: [witness.address] }
  {
    await using holder = await startMember(machine('b'), { name: 'holder', ...seeds })
    await using owner = await startMember(machine('a'), { ...options, ...seeds })
    const { text: from } = await owner.ask('issueGrant', { to: holder.id, can: 'call shop#*' })
    const { id } = await holder.ask('issueGrant', { to: witness.id, can: 'call shop#price', from })
    expect(await witness.ask('priceAt', 'shop')).toBe('9 at shop')
    await owner[Symbol.asyncDispose]()
    await holder.ask('revokeGrant', id)
  }
  await using _restarted = await startMember(machine('a'), { ...options, ...seeds })
  await eventually(
    'it is refused',
    async () => (await witness.ask('priceAt', 'shop').catch(String)).includes('was revoked'),
    20_000,
  )
})

test('spawning and pools need the right spawn, and its end stops the actors', async () => {
  const expectNothingLeft = watchLeftovers()
  {
    await using host = await startMember(machine('a'), { name: 'host', grants: 'required', allowSpawn })
    moveTo(machine('b'))
    await using _joined = await joinMesh({ name: 'owner', modules: [shop], join: [host.address], profile: 'lan' })
    const [to, placed] = [currentActor().id, { modules: [shop], on: 'host' }]
    await expect(openPool({ ...placed, size: 1 }, (pool) => pool.run(price))).rejects.toThrow("'spawn' is missing")
    const { id } = await host.ask('issueGrant', { to, can: 'spawn, publish orders' })
    const self = await waitForActor('owner')
    expect(await openPool({ ...placed, size: 1 }, (pool) => pool.run(priceThrough, self))).toBe('9 at owner')
    await host.ask('listen', 'orders')
    const block = openNursery(async (nursery) => {
      const actor = await nursery.startActor('placed', placed)
      await actor.run(announce, 'orders', 'one')
      await eventually('the order has arrived', async () => (await host.ask('heard')).includes('one'))
      await refusalOf(actor.run(announce, 'other', 'two'))
      await refusalOf(actor.run(priceAt, 'host'))
      await host.ask('revokeGrant', id)
    })
    await expect(block).rejects.toThrow(`grant ${id} was revoked`)
  }
  await expectNothingLeft()
})

test('a host of the last release guards an actor of a tree that requires grants, and honours our observer', async () => {
  const cli = join(await lastReleaseBuild(), 'cli/index.ts')
  const env = { ...machine('a'), GREENROOM_SECRET_FILE: '' }
  moveTo(env)
  await using _joined = await joinMesh({ mesh: 'studio', name: 'shop', grants: 'required', profile: 'lan' })
  const listen = ['--listen', '/ip4/127.0.0.1/tcp/0']
  const args = ['up', '--mesh', 'studio', '--name', 'old', ...listen, '--allow-spawn', '--grants', 'required']
  await using peer = await startProgram(cli, { env, args, fromModules: true })
  await peer.waitForLine(ROOT_IS_UP, 30_000)
  await waitForActor('old')
  await command(env, 0, 'grant', currentActor().id, 'spawn', '--mesh', 'studio')
  await openNursery(async (nursery) => {
    await nursery.startActor('placed', { on: 'old' })
    for (const name of ['old', 'placed'])
      expect(await command(env, 0, 'describe', name, '--mesh', 'studio')).toContain('greenroom 0.8.0')
    nursery.cancel()
  })
})

test('a warm child requires grants, and takes faults only under the right chaos', async () => {
  await using owner = await startMember(machine('a'), {
    name: 'shop',
    grants: 'required',
    allowChaos: true,
    startMethod: 'warm',
    warmActors: 1,
  })
  moveTo(machine('b'))
  await using _joined = await joinMesh({ join: [owner.address], profile: 'lan' })
  const to = currentActor().id
  await owner.ask('revokeGrant', (await owner.ask('issueGrant', { to, can: 'all' })).id)
  await owner.ask('start', 'till', undefined, 'warm')
  const till = await waitForActor('till')
  expect((await refusalOf(till.run(price))).message).toContain('was revoked')
  const options = { seed: 1, kinds: ['delay'], count: 1, maxFaultMs: 50 } as const
  expect((await refusalOf(runChaos(options))).message).toContain(`greenroom grant ${to} 'chaos'`)
  await owner.ask('issueGrant', { to, can: 'chaos' })
  expect((await runChaos(options)).results).toMatchObject([{ outcome: 'recovered' }])
})
