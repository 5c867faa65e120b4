// Release 0.3.0 serves entities, but takes no probes for cycles and does not report a lost store.
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { groupMembers, joinMesh, waitForActor } from '../../index.ts'
import { issueGrant } from '../../admin.ts'
import { greenroom, greenroomProcess } from '../cli/support/greenroom.ts'
import { eventually } from '../support/eventually.ts'
import { expectNothingLeft } from '../support/expect-nothing-left.ts'
import { INSTALL_MS } from '../support/installed.ts'
import { ROOT_IS_UP } from '../support/lines.ts'
import { type Program, startProgram } from '../support/program.ts'
import { QUIET } from '../support/quiet.ts'
import { releasedBuild, releasedFixture } from '../support/released.ts'
import { useRuntimeDir } from '../support/runtime-dir.ts'
import { kiosk } from './fixtures/kiosk.ts'
import { gate, holding, sides } from './fixtures/ring.ts'

useRuntimeDir()
expectNothingLeft()

const MESH = { mesh: 'mixed', profile: 'wan', logLevel: 'silent' } as const

const OLD_REPLICA = new URL('fixtures/old-east.ts', import.meta.url)

async function stop(program: Program): Promise<void> {
  program.endInput()
  program.kill('SIGTERM')
  await program.waitForExit()
}

test.each(['open', 'required'] as const)(
  'a cycle through a member of release 0.3.0 is found where grants are %s',
  { timeout: INSTALL_MS },
  async (grants) => {
    const file = await releasedFixture(OLD_REPLICA, '0.3.0')
    await using _new = await joinMesh({ ...MESH, name: 'new', grants, modules: [sides.north.kind] })
    await using old = await startProgram(file, { args: [JSON.stringify({ ...MESH, grants })], fromModules: true })
    await old.waitForLine('holding', 30_000)
    if (grants === 'required') await issueGrant({ to: (await waitForActor('old')).id, can: ['call north#touch'] })
    await eventually('the old member is known', () => groupMembers('entity:east').length === 1)
    const { promise, resolve: open } = Promise.withResolvers<void>()
    gate.isOpen = promise
    holding.clear()
    const call = sides.north.pass('a', 'east', 'b').catch((error: { cause: { code: string } }) => error.cause.code)
    await eventually('it holds its key', () => holding.size === 1)
    old.type('go')
    open()
    expect(`${await call} ${await old.waitForLine('outcome')}`).toContain('CALL_CYCLE')
    const { stdout } = await greenroom('doctor', '--verbose', '--mesh', MESH.mesh)
    expect(stdout).toMatch(/^ok +stores: .* works for 2 replicas$/m)
    await stop(old)
  },
)

test(
  'health reads the records from a resident root of release 0.3.0 that requires grants',
  { timeout: INSTALL_MS },
  async () => {
    const args = ['up', '--mesh', MESH.mesh, '--profile', 'wan', '--listen', '127.0.0.1:0', '--grants', 'required']
    await using resident = await startProgram(join(await releasedBuild('0.3.0'), 'cli/index.ts'), {
      args,
      fromModules: true,
    })
    await resident.waitForLine(ROOT_IS_UP, 30_000)
    const health = async () => await greenroomProcess('health', '--mesh', MESH.mesh)
    expect(await health()).toMatchObject({ code: 0, stderr: QUIET })
    await using _shop = await joinMesh({
      ...MESH,
      name: 'shop',
      grants: 'required',
      modules: [kiosk],
      groups: ['entity:kiosk'],
    })
    await eventually('it names the actor', async () =>
      /shop \(\w+\) cannot use its store/.test((await health()).stderr),
    )
    await stop(resident)
  },
)
