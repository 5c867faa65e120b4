import { describe, expect, test } from 'vitest'
import { invite, joinMesh, observeMesh, openNursery, type Portal, waitForActor } from '../../../index.ts'
import { readHistory, readVitals } from '../../../observe.ts'
import { startNetwork } from '../../../node/network/network.ts'
import { openIdentity } from '../../../node/network/security/identity.ts'
import { CancelScope } from '../../../node/scopes/cancel-scope.ts'
import { currentRuntime } from '../../../nursery/runtime/actor-runtime.ts'
import { encodeGuestInvitation, readGuestInvitation } from '../../../rpc/guest/guest-invitation.ts'
import { startRpc } from '../../../rpc/rpc.ts'
import { eventually } from '../../support/eventually.ts'
import { expectNothingLeft } from '../../support/expect-nothing-left.ts'
import { failureOf } from '../../support/failure-of.ts'
import { newTree } from '../../support/mesh-in-process.ts'
import { type Program, startProgram } from '../../support/program.ts'
import { useRuntimeDir } from '../../support/runtime-dir.ts'
import { type SlowLink, startSlowLink } from '../../support/slow-link.ts'
import { archive, askForPage, fail, hold, page, pages } from './fixtures/archive.ts'

useRuntimeDir()
expectNothingLeft()

const modules = [archive]
const LIBRARY = { mesh: 'library' }

/** Each takes about a second on the slow link, and returns the size of what it has received. */
const ANSWERS: Record<string, { calls: number; ask: (portal: Portal) => Promise<number> }> = {
  small: { calls: 10, ask: async (portal) => (await portal.run(page, 50_000)).length },
  errors: {
    calls: 10,
    ask: async (portal) => ((await failureOf(portal.run(fail, 50_000))) as { cause: Error }).cause.message.length,
  },
  large: { calls: 1, ask: async (portal) => (await portal.run(page, 500_000)).length },
  streamed: {
    calls: 2,
    ask: async (portal) => Buffer.concat(await Array.fromAsync(portal.run(pages, 5, 50_000))).length,
  },
}

async function startArchive(): Promise<Program> {
  const program = await startProgram(new URL('fixtures/archive-program.ts', import.meta.url))
  await program.waitForLine('ready')
  return program
}

/** A link of 4 Mbit/s to the first TCP address of a list, and the address that leads through it. */
async function slowLinkTo(addresses: readonly string[]): Promise<SlowLink & { address: string }> {
  const direct = addresses.find((address) => address.startsWith('/ip4/127.0.0.1/tcp/'))!
  const port = Number(direct.split('/')[4])
  const link = await startSlowLink({ roundTripMs: 20, megabits: 4 }, () => ({ host: '127.0.0.1', port }))
  return { ...link, address: direct.replace(`/tcp/${port}`, `/tcp/${link.port}`) }
}

async function untilCalled(portal: Portal, calls: number): Promise<void> {
  await eventually('all calls have started', async () => {
    const { inFlight, succeeded, failed } = (await portal.stats()).served
    return inFlight + succeeded + failed >= calls
  })
}

describe('a drain waits until the answers have arrived', () => {
  test.for(Object.entries(ANSWERS))('on a slow link, before its process exits: %s', async ([, { calls, ask }]) => {
    await using _mesh = await joinMesh(LIBRARY)
    const program = await startArchive()
    const near = await waitForActor('archive')
    const { discovery, options } = currentRuntime()
    using link = await slowLinkTo(discovery.state.registry.get(near.id)!.addrs)
    // A member of the mesh would find the faster way.
    const identity = await openIdentity()
    const network = await startNetwork({ identity, secret: options.secrets })
    const self = { name: 'far', id: identity.peerId, addresses: [] }
    const scope = new CancelScope()
    const rpc = await startRpc({ network, self, scope, namespaces: [], onCancelActor: () => {}, ...newTree() })
    try {
      const far = rpc.portal({ name: 'archive', id: near.id, addresses: [link.address] })
      const sizes = Promise.all(Array.from({ length: calls }, async () => await ask(far)))
      await untilCalled(near, calls)
      program.kill('SIGTERM')
      expect(await sizes).toEqual(Array(calls).fill(500_000 / calls))
      expect([await program.waitForExit(), program.stderr]).toEqual([{ code: 143, signal: null }, []])
    } finally {
      await rpc.close()
      await network.stop()
    }
  })

  test("at a gateway's guests", async () => {
    await using mesh = await joinMesh({ ...LIBRARY, modules, gateway: '127.0.0.1:0', drainMs: 60_000 })
    const invitation = readGuestInvitation(await invite('library', { can: 'call archive#*' }))
    using link = await slowLinkTo(invitation.addresses)
    await using guest = await observeMesh({ join: encodeGuestInvitation({ ...invitation, addresses: [link.address] }) })
    const far = guest.portal((await guest.members())[0]!)
    const sizes = Promise.all(Array.from({ length: 20 }, async () => await ANSWERS['small']!.ask(far)))
    await untilCalled(await waitForActor(mesh.actor.name), 20)
    await mesh.leave()
    expect(await sizes).toEqual(Array(20).fill(50_000))
  })

  test('but for a frozen caller only until its time is over, and then names it', async () => {
    await using _mesh = await joinMesh(LIBRARY)
    const program = await startArchive()
    await openNursery(async (nursery) => {
      const reader = await nursery.startActor('reader', { modules })
      await reader.run(askForPage, 'archive')
      const { pid } = await readVitals(reader)
      process.kill(pid, 'SIGSTOP')
      expect(await (await waitForActor('archive')).drainActor({ drainMs: 300 })).toEqual({ complete: false })
      process.kill(pid, 'SIGCONT')
      nursery.cancel()
    })
    await program.waitForLine('the last answers may not have reached reader')
    await program.waitForExit()
  })
})

test('a child that drains after SIGTERM has not failed, unless it is killed in the meantime', async () => {
  await using _mesh = await joinMesh({ ...LIBRARY, history: true, logLevel: 'error' })
  const supervising = openNursery(
    async (nursery) => {
      const replica = await nursery.startActor('replica', { modules, drainMs: 60_000, restart: 'transient' })
      process.kill((await readVitals(replica)).pid, 'SIGTERM')
      await eventually('it is restarted', () => nursery.report.children[0]!.restartCount === 1)
      replica.run(hold).catch(() => {})
      await untilCalled(replica, 1)
      const { pid } = await readVitals(replica)
      process.kill(pid, 'SIGTERM')
      await eventually('it drains', async () => (await readVitals(replica)).draining)
      process.kill(pid, 'SIGKILL')
    },
    { strategy: 'one-for-one', maxRestarts: 0 },
  )
  expect(await failureOf(supervising, 30_000)).toMatchObject({ code: 'TOO_MANY_RESTARTS' })
  expect(await Array.fromAsync(readHistory({ types: ['ended'] }))).toMatchObject([
    { what: 'cancelled', why: 'it was drained after SIGTERM' },
    { what: 'failed', why: expect.stringContaining('SIGKILL') },
  ])
})
