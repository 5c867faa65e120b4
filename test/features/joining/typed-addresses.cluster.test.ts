import { afterEach, expect, test, vi } from 'vitest'
import { invite, joinMesh, observeMesh, waitForActor } from '../../../index.ts'
import { acceptInvitation } from '../../../admin.ts'
import { startGreenroom } from '../../cli/support/greenroom.ts'
import { eventually } from '../../support/eventually.ts'
import { expectNothingLeft } from '../../support/expect-nothing-left.ts'
import { makeRuntimeDir, useRuntimeDir } from '../../support/runtime-dir.ts'

useRuntimeDir()
expectNothingLeft()
afterEach(() => void vi.unstubAllEnvs())

test('host:port works to listen, announce, invite, join, observe and choose a relay', async () => {
  const hub = await startGreenroom('up', '--mesh', 'studio', '--name', 'hub', '--listen', ':0', '--relay', 'offer')
  const port = await eventually('it listens', () => /127\.0\.0\.1\/tcp\/(\d+)/.exec(hub.stdout.join())?.[1], 20_000)
  const line = await invite('studio', { addresses: [`localhost:${port}`] })
  // From here on this process has the folders of another machine.
  using _other = makeRuntimeDir()
  expect(await acceptInvitation(`“${line.replaceAll(/.{64}/g, '$&\r\n')}”`)).toEqual({ mesh: 'studio' })
  {
    await using observer = await observeMesh({ mesh: 'studio', join: `:${port}` })
    expect((await observer.members()).map(({ name }) => name)).toEqual(['hub'])
  }
  vi.stubEnv('GREENROOM_MESH', '"studio"\r')
  vi.stubEnv('GREENROOM_JOIN', `"127.0.0.1:${port}, "\r`)
  for (const relay of ['use', [`localhost:${port}`]] as const) {
    await using mesh = await joinMesh({ relay })
    const { id } = await waitForActor('hub')
    await eventually('it is relayed', () => mesh.actor.addresses.join().includes(`${id}/p2p-circuit`))
  }
  hub.kill('SIGTERM')
  await hub.waitForExit()
  await expect(joinMesh({ relay: 'use' })).rejects.toThrow(`no relay answers at /ip4/127.0.0.1/tcp/${port}`)
  await using mesh = await joinMesh({ listen: ['localhost:0'], announce: [`127.0.0.2:${port}`] })
  expect(mesh.actor.addresses.filter((address) => address.includes('/tcp/'))).toEqual([
    `/ip4/127.0.0.2/tcp/${port}/p2p/${mesh.actor.id}`,
  ])
})
