import { describe, expect, test } from 'vitest'
import { observeMesh, waitForActor } from '../../../index.ts'
import { proveSameUser } from '../../../features/debug/same-user.ts'
import type { Target } from '../../../rpc/caller/target.ts'
import { greenroom } from '../../cli/support/greenroom.ts'
import { eventually } from '../../support/eventually.ts'
import { expectNothingLeft } from '../../support/expect-nothing-left.ts'
import { deadline } from '../../support/headroom.ts'
import { QUIET } from '../../support/quiet.ts'
import { useRuntimeDir } from '../../support/runtime-dir.ts'
import { halt, price, spin, threads, wait } from './fixtures/shop.ts'
import { GREENROOM, Session } from './support/session.ts'
import { currentRuntime } from '../../../nursery/runtime/actor-runtime.ts'
import { serve } from './support/serve.ts'

describe.skipIf(process.platform !== 'linux')('debugging a running program', { timeout: deadline(60_000) }, () => {
  const directory = useRuntimeDir()
  expectNothingLeft()
  const debug = (name: string): Session => new Session(directory.path, [...GREENROOM, 'debug', name])

  test('resumes the actor and ends its extra thread when the viewer is killed', async () => {
    await using served = await serve()
    const { miner } = served
    // A child's one thread is its orphan guard.
    expect([await (await waitForActor('director')).run(threads), await miner.run(threads)]).toEqual([0, 1])
    using session = debug('miner')
    await session.see(/running[^]*miner>$/)
    expect(await miner.run(threads)).toBe(2)
    expect(await session.type('$actor.name')).toContain("'miner'")
    const failed = miner.run(price, 'gold')
    await session.see(/no price for gold[^]*customer on[^]*miner>$/)
    await session.type('answer 50')
    expect(await failed).toBe(50)
    const stopped = Promise.all([miner.run(wait, 0), miner.run(halt, 0)])
    await session.see(/paused[^]*miner>$/)
    process.kill(session.terminal.pid(), 'SIGKILL')
    expect(await stopped).toEqual(['2 apples', 2])
    await eventually('the agent has ended', async () => (await miner.run(threads)) === 1)
    await expect(miner.run(price, 'gold')).rejects.toThrow('no price')
    expect((await greenroom('events')).stdout).toMatch(/debugs miner .*: prompt[^]*debugs miner .*: answer 50/)
  })

  test('--stuck prints the stack and variables of a spinning actor', async () => {
    await using served = await serve()
    served.miner.run(spin, 'for ever').catch(() => {})
    await served.program.waitForLine('spinning')
    const { stdout, stderr } = await greenroom('debug', '--stuck', 'miner')
    expect(stderr).toEqual(QUIET)
    expect(stdout).toMatch(/spin +\S+shop.ts:\d+[^]*> \d+ +while[^]*label = 'for ever'\n +state = \{ isDone: false/)
  })

  test('refuses a member without the right, at the actor, its parent and its agent', async () => {
    await using served = await serve()
    const { miner } = served
    const director = await waitForActor('director')
    await using owner = await observeMesh({ mesh: 'default' })
    await using other = await observeMesh()
    const request = { purpose: 'prompt', proof: await proveSameUser('default', owner.self.id) }
    const refused = { cause: { code: 'DEBUG_REFUSED' } }
    await expect(miner.call('greenroom#debug', request)).rejects.toMatchObject(refused)
    await expect(director.call('greenroom#debugChild', request, miner.id)).rejects.toMatchObject(refused)
    await expect(director.call('greenroom#debugEnrol', {})).rejects.toMatchObject(refused)
    await expect(miner.call('greenroom#debugHold', {}, null)).rejects.toThrow('malformed')
    const relayed = { functionId: 'greenroom#debug', args: [request], timeoutMs: 0 }
    const root = { name: director.name, id: director.id, addresses: [] }
    await expect(currentRuntime().rpc.relay(root, [miner.id], relayed)).rejects.toThrow('cannot be relayed')
    const member = (await owner.members()).find(({ id }) => id === miner.id)!
    const agent = { ...member, ...((await owner.portal(member).call('greenroom#debug', request)) as Target) }
    expect(await owner.portal(agent).call('greenroom-debug#evaluate', 'running', 0, '1 + 1')).toEqual({ value: '2' })
    const portal = other.portal(agent)
    const functions = await portal.describe()
    expect(functions.length).toBeGreaterThan(10)
    for (const { id, kind } of functions)
      await expect(kind === 'stream' ? Array.fromAsync(portal.stream(id)) : portal.call(id, {})).rejects.toMatchObject(
        refused,
      )
  })
})
