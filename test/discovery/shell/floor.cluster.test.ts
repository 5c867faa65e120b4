import { mkdirSync } from 'node:fs'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { beforeAll, expect, test, vi } from 'vitest'
import { Floor } from '../../../discovery/shell/floor.ts'
import { currentActor, findActor, invite, joinMesh, type MeshOptions, run, waitForActor } from '../../../index.ts'
import { discovery } from '../../../observe.ts'
import { FrameStream } from '../../../rpc/wire/frame-stream.ts'
import { greenroom } from '../../cli/support/greenroom.ts'
import { eventually } from '../../support/eventually.ts'
import { expectNothingLeft } from '../../support/expect-nothing-left.ts'
import { checkout, INSTALL_MS } from '../../support/installed.ts'
import { lastReleaseBuild, sourcesOf } from '../../support/last-release.ts'
import { ROOT_IS_UP } from '../../support/lines.ts'
import { type Program, startProgram } from '../../support/program.ts'
import { useRuntimeDir } from '../../support/runtime-dir.ts'
import { whoAmI } from './fixtures/any-release.ts'

/** The commit of 0.7.0. Of all releases below the floor, it differs least from those above. */
const BELOW_FLOOR = '8195cab5'
const MESH = { mesh: 'floor', profile: 'lan' } as const
const TOO_OLD = /old \(\w+\) has a greenroom before 0\.8\.0.*upgrade it to 0\.8\.0/

const runtime = useRuntimeDir()
expectNothingLeft()

let oldBuild: string
let lastBuild: string
beforeAll(async () => {
  oldBuild = await sourcesOf(BELOW_FLOOR)
  lastBuild = await lastReleaseBuild()
}, INSTALL_MS)

async function startMember(build: string, options: MeshOptions, env = {}): Promise<Program> {
  const program = await startProgram(new URL('fixtures/any-release.ts', import.meta.url), {
    args: [JSON.stringify({ ...MESH, ...options })],
    env: { LIBRARY_URL: pathToFileURL(join(build, 'index.ts')).href, ...env },
    fromModules: true,
  })
  await program.waitForLine('ready', 30_000)
  return stoppedInOrder(program)
}

async function startUp(build: string, name: string): Promise<Program> {
  const args = ['up', '--mesh', MESH.mesh, '--name', name, '--listen', '127.0.0.1:0']
  const program = await startProgram(join(build, 'cli/index.ts'), { args, fromModules: true })
  await program.waitForLine(ROOT_IS_UP, 30_000)
  return stoppedInOrder(program)
}

/** A killed root would leave its rendezvous file. */
function stoppedInOrder(program: Program): Program {
  const stop = async (): Promise<void> => {
    program.endInput()
    program.kill('SIGTERM')
    await program.waitForExit()
  }
  return { ...program, [Symbol.asyncDispose]: stop }
}

/** The folders of another machine. */
function elsewhere(): Record<string, string> {
  const folder = join(runtime.path, 'other')
  mkdirSync(folder, { mode: 0o700 })
  return { XDG_RUNTIME_DIR: folder, XDG_STATE_HOME: join(folder, 'state') }
}

test('neither a program nor the command enters a mesh whose root is too old', async () => {
  await using _ = await startUp(oldBuild, 'old')
  await expect(run(() => expect.unreachable(), MESH)).rejects.toMatchObject({
    code: 'RELEASE_TOO_OLD',
    message: expect.stringMatching(TOO_OLD),
  })
  await expect(joinMesh(MESH)).rejects.toThrow(TOO_OLD)
  for (const command of ['members', 'ping old']) {
    const { code, stderr } = await greenroom(...command.split(' '), '--mesh', MESH.mesh)
    expect({ code, stderr }).toEqual({ code: 1, stderr: expect.stringMatching(/has a greenroom before 0\.8\.0/) })
  }
})

test('a start fails also if its check ends while a feature is still starting', async () => {
  await using _ = await startUp(oldBuild, 'old')
  using _slow = vi.spyOn(Floor.prototype, 'requireOnJoin').mockImplementation(async function (this: Floor, joined) {
    _slow.mockRestore()
    await joined
    await eventually('the check has ended', async () => checks.mock.results.length > 0)
    await this.requireOnJoin(joined)
  })
  using checks = vi.spyOn(FrameStream.prototype, 'abort')
  await expect(run(() => expect.unreachable(), MESH)).rejects.toThrow(TOO_OLD)
})

test('a root joins the last release, but not while that has accepted an older member', async () => {
  await using _ = await startMember(lastBuild, { name: 'last', listen: ['127.0.0.1:0'] })
  const [answer, invitation] = await run(async () => {
    const last = await waitForActor('last')
    const addresses = discovery
      .snapshot()
      .members.find(({ id }) => id === last.id)!
      .addresses.filter((address) => address.includes('/tcp/'))
    return [await last.run(whoAmI), await invite(MESH.mesh, { addresses })]
  }, MESH)
  expect(answer).toBe('last')
  await using _old = await startMember(oldBuild, { name: 'old', join: invitation }, elsewhere())
  await expect(run(() => currentActor().name, MESH)).rejects.toThrow(TOO_OLD)
})

test('a running root names a member that is too old once, and neither lists nor serves it', async () => {
  await using current = await startMember(checkout, { name: 'current' })
  await using _ = await startMember(lastBuild, { name: 'last' })
  await using old = await startMember(oldBuild, { name: 'old' })
  await current.waitForLine(TOO_OLD)
  await eventually('its calls are refused', async () => {
    old.type('current')
    return old.stdout.some((line) => /this program has a greenroom before 0\.8\.0.*upgrade/.test(line))
  })
  expect(old.stdout).not.toContain('answer: current')
  current.type('last')
  await current.waitForLine('answer: last')
  expect(current.stderr.filter((line) => TOO_OLD.test(line))).toHaveLength(1)
})

test('doctor names a member that was shut out, and the cure', async () => {
  await using current = await startUp(checkout, 'current')
  await using _ = await startMember(oldBuild, { name: 'old' })
  await current.waitForLine(TOO_OLD)
  const { code, stdout } = await greenroom('doctor', '--mesh', MESH.mesh)
  expect({ code, stdout }).toEqual({ code: 1, stdout: expect.stringMatching(/old.* has a greenroom before 0\.8\.0/) })
})

test('a host that was shut out returns after its upgrade, with the same identity', async () => {
  await run(async () => {
    const seen = waitForActor('old')
    await using old = await startUp(oldBuild, 'old')
    const { id } = await seen
    await eventually('it is shut out', async () => (await findActor('old')) === undefined)
    await old[Symbol.asyncDispose]()
    await using _ = await startUp(checkout, 'old')
    const upgraded = await waitForActor('old')
    expect(upgraded.id).toBe(id)
    await upgraded.ping()
  }, MESH)
})
