import { existsSync, readdirSync } from 'node:fs'
import { dirname } from 'node:path'
import { describe, expect, test, vi } from 'vitest'
import { currentActor, findActor, getArbiter, invite, observeMesh, openNursery, waitForActor } from '../../index.ts'
import { bannedMembers, banMember, issueGrant, machineId, revokeGrant, rotateSecret } from '../../admin.ts'
import { discovery, explainActor, readHistory, readVitals, recordHistory } from '../../observe.ts'
import { logLevel } from '../../node/actor/log.ts'
import { runtimeDirectory } from '../../node/system/platform.ts'
import { currentRuntime } from '../../nursery/runtime/actor-runtime.ts'
import { openTestMesh, runChaos, type TestActorOptions } from '../../testing/index.ts'
import { eventually } from '../support/eventually.ts'
import { expectNothingLeft } from '../support/expect-nothing-left.ts'
import { failureOf } from '../support/failure-of.ts'
import { useRuntimeDir } from '../support/runtime-dir.ts'
import { fail, film, hi, sayHello } from './fixtures/film.ts'
import { machine, newestSecret, ownMachineId } from './fixtures/machine.ts'

const real = useRuntimeDir()
expectNothingLeft()

const STUDIO = { mesh: 'studio' }
const FILM = { modules: [film] }

describe('files and environment', () => {
  test('a plain mesh opens no port and writes no file', async () => {
    using _temporary = stubEnv({ TMPDIR: real.path, GREENROOM_MESH: 'real', GREENROOM_DEBUG: 'on' })
    await using mesh = await openTestMesh()
    const donny = await mesh.startActor('donny', FILM)
    expect(await donny.act(() => currentActor().addresses)).toEqual([expect.stringMatching(/^\/memory\//)])
    expect(process.getActiveResourcesInfo()).not.toContain('TCPServerWrap')
    expect(readdirSync(real.path)).toEqual([])
  })

  test("a named mesh ignores the user's settings and folders, and removes its own folder", async () => {
    using _settings = stubEnv({ GREENROOM_SECRET_FILE: `${real.path}/none`, GREENROOM_QUORUM: 'nobody' })
    const before = { ...process.env }
    let folder: string
    {
      await using mesh = await openTestMesh({ ...STUDIO, history: true })
      await mesh.startActor('donny', { identity: 'kept', grants: 'required', gateway: true })
      expect(await mesh.act(async () => (await getArbiter()).portal.name)).toBe('test')
      folder = dirname(await mesh.act(runtimeDirectory))
      expect(readdirSync(folder)).toHaveLength(2)
      expect({ ...process.env }).toEqual(before)
    }
    expect(existsSync(folder)).toBe(false)
    expect(readdirSync(real.path)).toEqual([])
  })

  test('two meshes of the same name do not meet', async () => {
    await using first = await openTestMesh(STUDIO)
    await using second = await openTestMesh(STUDIO)
    await first.startActor('donny')
    await second.startActor('frank')
    expect(await second.act(() => discovery.snapshot().members.map(({ name }) => name))).toEqual(['test', 'frank'])
  })

  test('roots share files only on the same machine, and a hosted child is on the machine of its host', async () => {
    await using mesh = await openTestMesh(STUDIO)
    const host = await mesh.startActor('host', { allowSpawn: true })
    const neighbour = await mesh.startActor('neighbour', { machine: 'host' })
    const id = await host.act(machineId)
    expect(await neighbour.act(machineId)).toBe(id)
    expect(await mesh.act(machineId)).not.toBe(id)
    await mesh.act(() =>
      openNursery(async (nursery) => {
        const child = await nursery.startActor('child', { modules: [machine], on: 'host' })
        expect(await child.run(ownMachineId)).toBe(id)
        nursery.cancel()
      }),
    )
  })

  test('disposal also stops a root that is still starting', async () => {
    const mesh = await openTestMesh(STUDIO)
    const folder = dirname(await mesh.act(runtimeDirectory))
    const starting = mesh.startActor('late')
    await mesh[Symbol.asyncDispose]()
    await expect((await starting).act(hi)).rejects.toThrow('the test is over')
    expect(existsSync(folder)).toBe(false)
  })
})

describe('options of joinMesh', () => {
  test('history records all roots, and explains a failed child', async () => {
    await using mesh = await openTestMesh({ history: true })
    const donny = await mesh.startActor('donny')
    await failureOf(donny.act(() => openNursery((nursery) => nursery.runInActor('frank', fail))))
    expect(await donny.act(() => recordHistory('deploy'))).toBe(true)
    await mesh.act(async () => {
      expect((await explainActor('frank')).cause).toMatchObject({ type: 'error', subject: { name: 'frank' } })
      expect(await Array.fromAsync(readHistory({ types: ['custom'] }))).toMatchObject([{ what: 'deploy' }])
    })
    expect(readdirSync(real.path)).toEqual([])
  })

  test('a root that requires grants serves the test only while it holds one', async () => {
    await using mesh = await openTestMesh(STUDIO)
    const donny = await mesh.startActor('donny', { ...FILM, grants: 'required' })
    await expect(donny.portal.run(hi)).rejects.toThrow('NotGranted')
    const to = await mesh.act(machineId)
    const { id } = await donny.act(() => issueGrant({ to, can: 'call film#hi' }))
    expect(await donny.portal.run(hi)).toBe('Hi my name is donny')
    await donny.act(() => revokeGrant(id))
    await expect(donny.portal.run(hi)).rejects.toThrow('was revoked')
  })

  test('a gateway serves guest roots and guest observers, also after a restart', async () => {
    await using mesh = await openTestMesh(STUDIO)
    await mesh.startActor('donny', FILM)
    const gate = await mesh.startActor('gate', { gateway: true })
    const join = await gate.act(() => invite('studio', { can: 'call film#hi' }))
    const guest = await mesh.startActor('guest', { ...FILM, join })
    expect(await guest.portal.run(sayHello, 'donny')).toBe('Hi my name is donny')
    await expect(guest.act(async () => (await waitForActor('donny')).run(fail))).rejects.toThrow('call film#fail')
    expect(await mesh.act(() => findActor('guest'))).toBeUndefined()
    await gate.die()
    await mesh.startActor('gate', { gateway: true })
    await using observer = await observeMesh({ join })
    await eventually('it sees donny', async () => (await observer.members()).some(({ name }) => name === 'donny'))
  })

  test('a gateway with an address listens on a real port', async () => {
    await using mesh = await openTestMesh({ ...STUDIO, ...FILM, gateway: '127.0.0.1:0' })
    expect(await mesh.act(() => currentActor().gatewayAddresses)).toEqual([expect.stringContaining('/tcp/')])
    await using observer = await observeMesh({ join: await mesh.act(() => invite('studio', { can: 'call film#hi' })) })
    expect(await observer.portal((await observer.members())[0]!).run(hi)).toBe('Hi my name is test')
  })

  test('an invitation admits as many roots as it has uses', async () => {
    await using mesh = await openTestMesh(STUDIO)
    const join = await mesh.act(() => invite('studio', { uses: 1 }))
    const donny = await mesh.startActor('donny', { ...FILM, join })
    expect(await donny.portal.run(hi)).toBe('Hi my name is donny')
    await expect(mesh.startActor('frank', { join })).rejects.toMatchObject({ code: 'INVITATION_REFUSED' })
  })

  test('a banned root is cut off, and later roots know of the ban', async () => {
    await using mesh = await openTestMesh(STUDIO)
    const frank = await mesh.startActor('frank', FILM)
    await mesh.act(() => banMember('frank'))
    await expect(frank.portal.run(hi)).rejects.toMatchObject({ code: 'ACTOR_DIED' })
    const donny = await mesh.startActor('donny')
    expect(await donny.act(bannedMembers)).toMatchObject([{ id: frank.id }])
  })

  test('a rotated secret reaches running children and later roots', async () => {
    await using mesh = await openTestMesh(STUDIO)
    const donny = await mesh.startActor('donny')
    await donny.act(() =>
      openNursery(async (nursery) => {
        const child = await nursery.startActor('child', { modules: [machine] })
        expect(await mesh.act(rotateSecret)).toMatchObject({ epoch: 1, unconfirmed: [] })
        const newest = await mesh.act(newestSecret)
        await eventually('the child has it', async () => (await child.run(newestSecret)) === newest)
        expect(await (await mesh.startActor('late')).act(newestSecret)).toBe(newest)
        nursery.cancel()
      }),
    )
  })

  test('a kept identity survives a restart, and is not used twice at once', async () => {
    await using mesh = await openTestMesh(STUDIO)
    const kept = { ...FILM, identity: 'kept' } as const
    const first = await mesh.startActor('donny', kept)
    await expect(mesh.startActor('donny', kept)).rejects.toMatchObject({ code: 'IDENTITY_IN_USE' })
    await first.leave()
    const second = await mesh.startActor('donny', kept)
    expect(second.id).toBe(first.id)
    expect(await second.portal.run(hi)).toBe('Hi my name is donny')
  })

  test('declared electors choose the arbiter', async () => {
    await using mesh = await openTestMesh({ ...STUDIO, arbiter: { quorum: ['donny'] } })
    const donny = await mesh.startActor('donny')
    expect(await mesh.act(async () => (await getArbiter()).portal.id)).toBe(donny.id)
    expect(readdirSync(real.path)).toEqual([])
  })

  test('metrics serves the counters of a root', async () => {
    await using mesh = await openTestMesh()
    const donny = await mesh.startActor('donny', { ...FILM, metrics: ':0' })
    await donny.portal.run(hi)
    const response = await fetch((await donny.act(() => currentActor().metricsUrl))!)
    expect(await response.text()).toMatch(/^greenroom_server_calls_total\{actor="donny",.*"film#hi".*\} 1$/m)
  })

  test("the mesh's profile is the default of its roots", async () => {
    await using mesh = await openTestMesh({ profile: 'lan' })
    const roots = [mesh, await mesh.startActor('donny'), await mesh.startActor('frank', { profile: 'wan' })]
    const profiles = roots.map(async (root) => await root.act(() => currentRuntime().options.profile))
    expect(await Promise.all(profiles)).toEqual(['lan', 'lan', 'wan'])
  })

  test('stacks decides whether another root gets the stack of an error', async () => {
    await using mesh = await openTestMesh()
    const [closed, open] = [await mesh.startActor('a', FILM), await mesh.startActor('b', { ...FILM, stacks: 'mesh' })]
    expect(await failureOf(closed.portal.run(fail))).toMatchObject({ remoteStack: '' })
    expect(await failureOf(open.portal.run(fail))).toMatchObject({ remoteStack: expect.stringContaining('film.ts') })
  })

  test('logLevel holds until the mesh is closed', async () => {
    {
      await using mesh = await openTestMesh({ logLevel: 'error' })
      expect(await readVitals((await mesh.startActor('donny')).portal)).toMatchObject({ logLevel: 'error' })
    }
    expect(logLevel()).toBe('warn')
  })

  test('allowChaos: false keeps faults from a root', async () => {
    await using mesh = await openTestMesh()
    await mesh.startActor('donny', { allowChaos: false })
    await expect(mesh.act(runChaos)).rejects.toMatchObject({ code: 'NO_CHAOS_TARGET' })
  })

  test('an observer that names the mesh connects from outside', async () => {
    await using mesh = await openTestMesh(STUDIO)
    await mesh.startActor('donny')
    await using observer = await mesh.act(() => observeMesh({ ...STUDIO, name: 'operator' }))
    expect(observer).toMatchObject({ self: { name: 'operator' }, via: { name: 'test' } })
    expect((await observer.members()).map(({ name }) => name)).toEqual(['test', 'donny'])
  })
})

test.each<[object, string]>([
  [{ listen: ['127.0.0.1:0'] }, "cannot take 'listen': its roots connect in memory. Leave it out"],
  [{ announce: [] }, "cannot take 'announce'"],
  [{ relay: 'use' }, "cannot take 'relay'"],
  [{ portMapping: false }, "cannot take 'portMapping'"],
  [{ mdns: false }, "cannot take 'mdns'"],
  [{ debug: true }, '--inspect'],
  [{ allowDebug: true }, '--inspect'],
  [{ name: 'frank' }, 'first argument of startActor'],
  [{ join: ['/memory/elsewhere'] }, 'only an invitation'],
  [{ mesh: 'studio' }, "give mesh: 'studio' to openTestMesh()"],
  [{ gateway: true }, "give openTestMesh() a 'mesh'"],
  [{ grants: 'required' }, "give openTestMesh() a 'mesh'"],
  [{ identity: 'kept' }, "give openTestMesh() a 'mesh'"],
  [{ arbiter: { quorum: 1 } }, "pass 'mesh' to openTestMesh()"],
  [{ modulez: [] }, "'modulez' is not an option of startActor"],
])('startActor refuses %j and names the cure', async (options, cure) => {
  await using mesh = await openTestMesh()
  await expect(mesh.startActor('donny', options as TestActorOptions)).rejects.toThrow(cure)
})

function stubEnv(variables: Record<string, string>): Disposable {
  for (const [name, value] of Object.entries(variables)) vi.stubEnv(name, value)
  return { [Symbol.dispose]: () => void vi.unstubAllEnvs() }
}
