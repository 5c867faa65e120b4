import { randomInt } from 'node:crypto'
import { once } from 'node:events'
import { existsSync, mkdirSync, readdirSync, readFileSync, rmSync, statSync } from 'node:fs'
import { createServer } from 'node:net'
import { join } from 'node:path'
import { describe, expect, test } from 'vitest'
import { saveMembership } from '../../../discovery/admission/membership.ts'
import { meshPaths } from '../../../discovery/admission/mesh-paths.ts'
import { currentActor, failAfter, findActor, invite, joinMesh, openNursery, run, waitForActor } from '../../../index.ts'
import { acceptInvitation, knownMeshes, leaveMesh } from '../../../admin.ts'
import { eventually } from '../../support/eventually.ts'
import { expectNothingLeft } from '../../support/expect-nothing-left.ts'
import { useRuntimeDir } from '../../support/runtime-dir.ts'
import { type Program, startProgram } from '../../support/program.ts'

const runtime = useRuntimeDir()
expectNothingLeft()

const program = new URL('../../nursery/fixtures/mesh-program.ts', import.meta.url)

/** Runs as if on a machine of its own. */
async function onMachine<T>(name: string, act: () => Promise<T>): Promise<T> {
  const before = { ...process.env }
  const path = join(runtime.path, name)
  mkdirSync(path, { recursive: true, mode: 0o700 })
  Object.assign(process.env, { XDG_RUNTIME_DIR: path, XDG_STATE_HOME: join(path, 'state') })
  try {
    return await act()
  } finally {
    process.env = before
  }
}

async function startInviter(): Promise<Program & { addresses: string[] }> {
  return await onMachine('inviter', async () => {
    const root = await startProgram(program, { args: ['studio', 'theatre'] })
    await root.waitForLine(/^joined/)
    const directory = join(process.env['XDG_RUNTIME_DIR']!, `greenroom-${process.getuid?.()}`, 'studio', 'roots')
    const [entry = ''] = readdirSync(directory)
    const { addrs } = JSON.parse(readFileSync(join(directory, entry), 'utf8')) as { addrs: string[] }
    return Object.assign(root, { addresses: addrs.filter((address) => address.includes('/tcp/')) })
  })
}

const inviteTo = async (addresses: string[], limits = {}): Promise<string> =>
  await onMachine('inviter', async () => await invite('studio', { addresses, ...limits }))

/** A port that stays free: the system hands out only those from 32,768 on to others who listen or dial. */
async function freePort(above = randomInt(20_000, 30_000)): Promise<number> {
  const port = above + 1
  const server = createServer().listen(port, '127.0.0.1')
  try {
    await once(server, 'listening')
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== 'EADDRINUSE') throw error
    return await freePort(port)
  }
  server.close()
  await once(server, 'close')
  return port
}

async function end(root: Program): Promise<void> {
  root.kill('SIGTERM')
  await root.waitForExit()
}

describe('with an invitation', () => {
  test('an actor of another machine joins, and joins again by the name of the mesh alone', async () => {
    const root = await startInviter()
    const line = await inviteTo(root.addresses, { uses: 1 })
    await onMachine('guest', async () => {
      for (const how of [{ join: line }, { join: line }, { mesh: 'studio' }]) {
        await using _mesh = await joinMesh({ name: 'guest', ...how })
        await eventually('it knows its host', async () => (await findActor('theatre')) !== undefined)
        await root.waitForLine(`up guest ${currentActor().id}`)
      }
    })
    await end(root)
  })

  test('run() joins the mesh', async () => {
    const root = await startInviter()
    const line = await inviteTo(root.addresses)
    await onMachine('guest', async () => {
      const met = await run(async () => (await failAfter(10_000, () => waitForActor('theatre'))).name, { join: line })
      expect(met).toBe('theatre')
    })
    await end(root)
  })

  // Security: Read an invitation from a child's environment
  test('the stored membership is private to the user, and no child sees the invitation', async () => {
    const root = await startInviter()
    const line = await inviteTo(root.addresses)
    await onMachine('guest', async () => {
      process.env['GREENROOM_JOIN'] = line
      await using _mesh = await joinMesh({ name: 'guest' })
      const state = join(process.env['XDG_STATE_HOME']!, 'greenroom')
      expect(statSync(state).mode & 0o777).toBe(0o700)
      expect(statSync(join(state, 'studio.json')).mode & 0o777).toBe(0o600)
      await openNursery(async (nursery) => {
        await nursery.startActor('child', {})
        const children = readFileSync(`/proc/${process.pid}/task/${process.pid}/children`, 'utf8').trim().split(' ')
        expect(children.length).toBeGreaterThan(0)
        for (const pid of children)
          for (const file of ['environ', 'cmdline'])
            expect(readFileSync(`/proc/${pid}/${file}`, 'utf8')).not.toContain(line)
        nursery.cancel()
      })
    })
    await end(root)
  })

  test('joining fails with the reason when it is used up, has expired or its mesh is unreachable', async () => {
    const root = await startInviter()
    const line = await inviteTo(root.addresses, { uses: 1 })
    await onMachine('guest', async () => await (await joinMesh({ join: line })).leave())
    await onMachine('late', async () => {
      await expect(joinMesh({ join: line })).rejects.toMatchObject({
        code: 'INVITATION_REFUSED',
        message: expect.stringContaining('used already') as string,
      })
    })
    const brief = await inviteTo(root.addresses, { expiresInMs: 1_000 })
    const over = Date.now() + 1_000
    await eventually('it has expired', () => Date.now() > over)
    await onMachine('late', async () => {
      await expect(joinMesh({ join: brief })).rejects.toMatchObject({
        code: 'INVITATION_REFUSED',
        message: expect.stringMatching(/expired at .*: ask for a new one/) as string,
      })
    })
    await end(root)
    await onMachine('later', async () => {
      await expect(joinMesh({ join: line })).rejects.toMatchObject({ code: 'MESH_UNREACHABLE' })
    })
  })

  test('members find each other again after a restart of all machines, even without the inviter', async () => {
    const root = await startInviter()
    const line = await inviteTo(root.addresses)
    const port = await freePort()
    const members = { bert: port, carl: await freePort(port) }
    const start = async (name: keyof typeof members): Promise<Program> =>
      await onMachine(name, async () => {
        await acceptInvitation(line)
        const member = await startProgram(program, { args: ['studio', name, '', String(members[name])] })
        await member.waitForLine(/^joined/)
        return member
      })
    const [bert, carl] = [await start('bert'), await start('carl')]
    const ids = await Promise.all([bert.waitForLine(/^up carl/), carl.waitForLine(/^up bert/)])
    await eventually('they know where they are', () =>
      ['bert', 'carl'].every((name) =>
        existsSync(join(runtime.path, name, 'state/greenroom/studio.kept/addresses.json')),
      ),
    )
    await end(root)
    for (const one of [bert, carl]) one.kill('SIGKILL')
    for (const one of [bert, carl]) await one.waitForExit()
    // as a reboot does
    for (const name of Object.keys(members))
      rmSync(join(runtime.path, name, `greenroom-${process.getuid?.()}`), { recursive: true })
    const again = [await start('bert'), await start('carl')]
    // they are who they were
    expect(await Promise.all([again[0]!.waitForLine(/^up carl/), again[1]!.waitForLine(/^up bert/)])).toEqual(ids)
    for (const one of again) await end(one)
  })

  test('an actor does not join another mesh than it asked for', async () => {
    const root = await startInviter()
    const line = await inviteTo(root.addresses)
    await onMachine('guest', async () => {
      await expect(joinMesh({ join: line, mesh: 'other' })).rejects.toThrow("to mesh 'studio'")
    })
    await end(root)
  })

  test('a machine must leave its own mesh of the same name first, and refusals do not use it up', async () => {
    const root = await startInviter()
    const line = await inviteTo(root.addresses, { uses: 1 })
    await onMachine('guest', async () => {
      const other = await joinMesh({ mesh: 'studio' })
      const inUse = {
        code: 'MESH_NAME_IN_USE',
        message: expect.stringContaining("'greenroom leave --mesh studio'") as string,
      }
      await expect(acceptInvitation(line)).rejects.toMatchObject(inUse)
      await expect(leaveMesh('studio')).rejects.toMatchObject({ code: 'MESH_IN_USE' })
      await other.leave()
      await expect(acceptInvitation(line)).rejects.toMatchObject(inUse)
      expect([await leaveMesh('studio'), await leaveMesh('studio')]).toEqual([true, false])
      expect(await acceptInvitation(line)).toEqual({ mesh: 'studio' })
      await using _mesh = await joinMesh({ mesh: 'studio' })
      await eventually('it knows its host', async () => (await findActor('theatre')) !== undefined)
    })
    await end(root)
  })

  test('leaveMesh removes inconsistent mesh files', async () => {
    await onMachine('torn', async () => {
      const mesh = await joinMesh({ mesh: 'studio' })
      await mesh.leave()
      await saveMembership(meshPaths('studio'), { secret: new Uint8Array(32), invitation: 'one', addresses: [] })
      await expect(joinMesh({ mesh: 'studio' })).rejects.toMatchObject({ code: 'MESH_NAME_IN_USE' })
      expect(await leaveMesh('studio')).toBe(true)
      expect((await knownMeshes()).filter(({ name }) => name === 'studio')).toEqual([])
    })
  })
})

test('invite refuses an unknown mesh and does not create it', async () => {
  await onMachine('inviter', async () => {
    await expect(invite('typo')).rejects.toMatchObject({ code: 'NO_OPEN_ROOT' })
    await expect(invite('no name at all')).rejects.toMatchObject({ code: 'INVALID_ARGUMENT' })
    expect(await knownMeshes()).toEqual([])
  })
})
