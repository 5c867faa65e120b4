// Release 0.3.0 serves entities, but takes no probes for cycles and does not report a lost store.
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { expect, test } from 'vitest'
import { groupMembers, issueGrant, joinMesh, waitForActor } from '../../index.ts'
import { greenroom, greenroomProcess } from '../cli/support/greenroom.ts'
import { eventually } from '../support/eventually.ts'
import { expectNothingLeft } from '../support/expect-nothing-left.ts'
import { INSTALL_MS } from '../support/installed.ts'
import { ROOT_IS_UP } from '../support/lines.ts'
import { type Program, startProgram } from '../support/program.ts'
import { releasedBuild } from '../support/released.ts'
import { useRuntimeDir } from '../support/runtime-dir.ts'
import { kiosk } from './fixtures/kiosk.ts'
import { gate, holding, sides } from './fixtures/ring.ts'

const folder = useRuntimeDir()
expectNothingLeft()

const MESH = { mesh: 'mixed', profile: 'wan', logLevel: 'silent' } as const

/** Serves the kind `east`. At a line on stdin, its key `b` calls the key `a` of `north`. */
const oldMember = (build: string, grants: string): string => `
import { once } from 'node:events'
import { entity, groupMembers, issueGrant, run, sleep, waitForActor } from '${pathToFileURL(join(build, 'index.ts')).href}'
const touch = () => 'touched'
const touchNorth = { touch: () => {} }
const north = entity(import.meta, 'north', touchNorth, { initial: () => null })
async function pass() {
  console.log('holding')
  await once(process.stdin, 'data')
  return await north.get('a').run(touchNorth.touch)
}
const east = entity(import.meta, 'east', { touch, pass }, { initial: () => null })
async function main() {
  if ('${grants}' === 'required') await issueGrant({ to: (await waitForActor('new')).id, can: ['call east#touch'] })
  while (groupMembers('entity:north').length === 0) await sleep(50)
  console.log('outcome', await east.get('b').run(pass).catch((error) => error.cause?.code))
  await sleep(60_000)
}
await run(main, { ...${JSON.stringify(MESH)}, name: 'old', grants: '${grants}', modules: [east] })`

async function stop(program: Program): Promise<void> {
  program.endInput()
  program.kill('SIGTERM')
  await program.waitForExit()
}

test.each(['open', 'required'] as const)(
  'a cycle through a member of release 0.3.0 is found where grants are %s',
  { timeout: INSTALL_MS },
  async (grants) => {
    const file = join(folder.path, 'old.mjs')
    writeFileSync(file, oldMember(await releasedBuild('0.3.0'), grants))
    await using _new = await joinMesh({ ...MESH, name: 'new', grants, modules: [sides.north.kind] })
    await using old = await startProgram(file, { fromModules: true })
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
    expect(await health()).toMatchObject({ code: 0, stderr: '' })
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
