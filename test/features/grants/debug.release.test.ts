import { afterAll, beforeAll, expect, test, vi } from 'vitest'
import { type JoinedMesh, joinMesh, waitForActor } from '../../../index.ts'
import { machineId } from '../../../admin.ts'
import { AgentClient } from '../../../features/debug/viewer/agent-client.ts'
import { currentRuntime } from '../../../nursery/runtime/actor-runtime.ts'
import type { Target } from '../../../rpc/caller/target.ts'
import { greenroomWith } from '../../cli/support/greenroom.ts'
import { deadline } from '../../support/headroom.ts'
import { watchLeftovers } from '../../support/expect-nothing-left.ts'
import { makeRuntimeDir } from '../../support/runtime-dir.ts'
import { GREENROOM, Session } from '../debug/support/session.ts'
import { halt } from './fixtures/shop.ts'
import { machineIn, type Member, refusalOf, startMember } from './support/members.ts'

const directory = makeRuntimeDir()
const [server, laptop] = [machineIn(directory.path, 'a'), machineIn(directory.path, 'b')]
const request = { purpose: 'prompt' }
let owner: Member
let joined: JoinedMesh
let expectNothingLeft: () => Promise<void>
vi.setConfig({ testTimeout: deadline(60_000) })

beforeAll(async () => {
  expectNothingLeft = watchLeftovers()
  owner = await startMember(server, { name: 'shop', grants: 'required', allowDebug: true })
  await owner.ask('start', 'till')
  await owner.ask('start', 'clerk', undefined, 'process')
  for (const [name, value] of Object.entries(laptop)) vi.stubEnv(name, value)
  joined = await joinMesh({ join: [owner.address], profile: 'lan' })
  await grant('call shop#halt, see')
}, deadline(120_000))

afterAll(async () => {
  await joined.leave()
  await owner[Symbol.asyncDispose]()
  await expectNothingLeft()
  vi.unstubAllEnvs()
  directory[Symbol.dispose]()
})

async function grant(can: string, expiresInMs = 3_600_000): Promise<string> {
  return (await owner.ask('issueGrant', { to: await machineId(), can, expiresInMs })).id
}

async function attach(name: string, builtin: string, ...args: unknown[]): Promise<AgentClient> {
  const target = await (await waitForActor(name)).call(`greenroom#${builtin}`, request, ...args)
  return new AgentClient(currentRuntime().rpc.portal(target as Target))
}

test.skipIf(process.platform !== 'linux').each(['till', 'clerk', 'shop'])(
  'a revocation closes the prompt of the paused %s, which resumes',
  async (name) => {
    const actor = await waitForActor(name)
    const id = await grant('debug')
    const env = Object.entries(laptop).map((entry) => entry.join('='))
    using session = new Session(directory.path, [...env, ...GREENROOM, 'debug', name])
    await session.see(/running[^]*>$/)
    const halted = actor.run(halt)
    await session.see(/paused[^]*>$/)
    expect(await session.type('6 * 7')).toContain('42')
    expect(await greenroomWith(server, 'revoke', id)).toMatchObject({ code: 0 })
    expect(await halted).toBe('resumed')
    await session.see(/cancelled by the debugger: the grant of the right 'debug' has expired or was revoked/)
    await session.expectExit(1)
    await refusalOf(attach(name, 'debug'))
  },
)

test('a revocation closes a session that the parent has opened', async () => {
  const till = await waitForActor('till')
  const id = await grant('debug')
  await using agent = await attach('shop', 'debugChild', till.id)
  const stops = agent.stream('watch')
  await stops.next()
  const halted = till.run(halt)
  for (let isPaused = false; !isPaused;) {
    const next = await stops.next()
    isPaused = next.done === true || next.value.some(({ kind }) => kind === 'pause')
  }
  await owner.ask('revokeGrant', id)
  await expect(Array.fromAsync(stops)).rejects.toThrow(/was revoked|is over/)
  expect(await halted).toBe('resumed')
})

test('a session carries over to a renewal, and ends when that expires', async () => {
  const till = await waitForActor('till')
  const first = await grant('debug')
  await using agent = await attach('till', 'debug')
  const stops = agent.stream('watch')
  await stops.next()
  const second = await grant('debug')
  await till.ping()
  await owner.ask('revokeGrant', first)
  expect(await agent.call('evaluate', 'running', 0, '6 * 7')).toEqual({ value: expect.stringContaining('42') })
  const expires = Date.now() + 1_500
  await grant('debug', 1_500)
  await till.ping()
  await owner.ask('revokeGrant', second)
  expect(await till.run(halt)).toBe('resumed')
  expect(Date.now()).toBeGreaterThanOrEqual(expires)
  await expect(Array.fromAsync(stops)).rejects.toThrow(/has expired|is over/)
})
