// The commands of docs/start/install.md, with the newest dependencies that the version ranges allow.
// Long: an install from a git URL fetches the development packages, and builds.
import { existsSync } from 'node:fs'
import { cp, mkdtemp, realpath, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { startMachines } from '../hosts/support/machines.ts'
import { type Host, whyNoNetwork } from '../hosts/support/network.ts'
import { eventually } from '../support/eventually.ts'
import { checkout, execute, INSTALL_MS, installTools, npm, packedTarball } from '../support/installed.ts'
import { NURSERY_OUTPUT, nurseryProgram } from './support/nursery-program.ts'

let work: string
let url: string

beforeAll(async () => {
  work = await realpath(await mkdtemp(join(tmpdir(), 'greenroom-install-')))
  // A repository of the working tree, so that changes are tested before they are committed.
  const repository = join(work, 'repository')
  const files = await execute('git', ['ls-files', '--cached', '--others', '--exclude-standard'], checkout)
  for (const file of files.trim().split('\n'))
    if (existsSync(join(checkout, file))) await cp(join(checkout, file), join(repository, file))
  const config = ['-c', 'user.name=test', '-c', 'user.email=test@example.org', '-c', 'commit.gpgsign=false']
  for (const args of [['init'], ['add', '.'], ['commit', '--quiet', '--message=test']])
    await execute('git', [...config, ...args], repository)
  url = `git+file://${repository}`
})
afterAll(async () => await rm(work, { recursive: true, force: true }))

async function pnpmAdd(args: string[], project: string) {
  const pnpm = join(await installTools('pnpm@12.31.0'), 'node_modules/.bin/pnpm')
  await execute(pnpm, ['add', ...args], project)
}

describe.each<[string, (project: string) => Promise<unknown>]>([
  ['npm from a tarball', async (project) => await npm(['install', await packedTarball()], project)],
  ['npm from a git URL', async (project) => await npm(['install', url], project)],
  ['pnpm from a tarball', async (project) => await pnpmAdd([await packedTarball()], project)],
  ['pnpm from a git URL', async (project) => await pnpmAdd([`--allow-build=greenroom@${url}`, url], project)],
])('installed by %s', (_, install) => {
  let project: string

  beforeAll(async () => {
    project = await mkdtemp(join(work, 'project-'))
    await writeFile(join(project, 'package.json'), '{ "type": "module" }')
    await install(project)
  }, INSTALL_MS)

  test("the tutorial's nursery runs", async () => {
    await writeFile(join(project, 'scene.ts'), nurseryProgram())
    expect(await execute(process.execPath, ['scene.ts'], project)).toBe(NURSERY_OUTPUT)
  })

  test('the command joins two hosts', async ({ skip }) => {
    skip(whyNoNetwork() !== undefined, whyNoNetwork())
    using machines = startMachines(2)
    const [one, two] = machines.hosts as [Host, Host]
    const greenroom = async (host: Host, ...args: string[]) => {
      const [ip = '', ...inHost] = host.command
      const env = { ...machines.env(host), GREENROOM_MESH: 'studio' }
      return (await execute(ip, [...inHost, 'node_modules/.bin/greenroom', ...args], project, { env })).trim()
    }
    await greenroom(one, 'up', '--name', 'rex', '--detach')
    await greenroom(two, 'join', await greenroom(one, 'invite'))
    await greenroom(two, 'up', '--name', 'odeon', '--detach')
    await eventually('the first host sees the second', async () => (await greenroom(one, 'members')).includes('odeon'))
    expect(await greenroom(two, 'members')).toContain('rex')
    for (const host of [two, one]) await greenroom(host, 'leave')
  })
})
