// A deployment outlives its project, and every host that a command has sent it to.
import { rename, rm } from 'node:fs/promises'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { whyNoNetwork } from '../hosts/support/network.ts'
import { eventually } from '../support/eventually.ts'
import { fixtureScript } from '../support/fixture-source.ts'
import { INSTALL_MS, newProject } from '../support/installed.ts'
import { startPostgres, whyNoPostgres } from '../support/postgres.ts'
import type { Program } from '../support/program.ts'
import { useScaledWaits } from '../support/scaled-waits.ts'
import { STEP_MS } from './support/code-hosts.ts'
import { Fleet, FLEET_WAIT_SCALE } from './support/fleet/fleet.ts'
import { writeFiles } from './support/workspace.ts'

const PORT = '8123'
/** Each old host, the founder first, and the empty one that replaces it. */
const SUCCESSORS = { old1: 'new1', old2: 'new2', old3: 'new3' }
const HOSTS = Object.keys(SUCCESSORS).length
const SETTINGS = `--on tag=web --keep all --group site --trial 1s --port ${PORT} --health /`.split(' ')
/** The client goes on until this many of its writes are acknowledged. */
const MIN_WRITES = 100

const site = (edition: string): string =>
  fixtureScript(new URL('fixtures/lasting/site.ts', import.meta.url)).replace('$EDITION', edition)

const SERVER = fixtureScript(new URL('fixtures/lasting/server.ts', import.meta.url))

const CLIENT = fixtureScript(new URL('fixtures/lasting/client.ts', import.meta.url))

/** Deploys two releases, and deletes the project. Only the variables tell a host of the database. */
async function deployAndDelete(fleet: Fleet, store: string): Promise<void> {
  const app = join(fleet.workspace, 'app')
  const packages = ['express@5.3.0', 'pg@8.23.1']
  await rename(await newProject({ manifest: { name: 'site', type: 'module' }, packages }), app)
  for (const edition of ['first', 'second']) {
    const variables = `GREENROOM_STORE=${store}\nTOKEN=${edition}-token\n`
    await writeFiles(app, { 'site.js': site(edition), 'server.js': SERVER, '.env': variables })
    await fleet.greenroom('deploy', 'app', '--env-file', 'app/.env', ...(edition === 'first' ? SETTINGS : []))
  }
  await rm(app, { recursive: true })
}

/** Follows the manual. */
async function replace(fleet: Fleet, old: string, successor: string): Promise<void> {
  await fleet.add(successor)
  await fleet.untilDeployments(new RegExp(`${successor} +\\w+ +running `))
  await fleet.stop(old)
  fleet.remove(old)
}

/** Waits until the site answers from all hosts. No answer may come from another release. */
async function expectServed(client: Program, edition: string): Promise<void> {
  const from = client.stdout.length
  const answers = (): string[] => [...new Set(linesAfter('answered ', client.stdout.slice(from)))]
  await eventually('each host answers', () => answers().length >= HOSTS, STEP_MS)
  expect(answers()).toEqual(Array(HOSTS).fill(expect.stringContaining(`${edition} code with ${edition}-token`)))
}

function linesAfter(prefix: string, lines: readonly string[]): string[] {
  return lines.filter((line) => line.startsWith(prefix)).map((line) => line.slice(prefix.length))
}

useScaledWaits(FLEET_WAIT_SCALE)

test.skipIf((whyNoNetwork() ?? whyNoPostgres()) !== undefined)(
  'replacing every host with an empty one fails no call, loses no write, and keeps the first release',
  { timeout: 4 * INSTALL_MS },
  async ({ annotate }) => {
    const fleet = await Fleet.create(7)
    const { address, command } = fleet.machine('database')
    await using database = await startPostgres({ address, namespace: command })
    await fleet.found('old1')
    await fleet.add('old2')
    await fleet.add('old3')
    await deployAndDelete(fleet, database.url)
    const client = await fleet.startClient({ 'site.js': site('client'), 'main.js': CLIENT })
    await expectServed(client, 'second')

    for (const [old, successor] of Object.entries(SUCCESSORS)) await replace(fleet, old, successor)
    await expectServed(client, 'second')

    await fleet.greenroom('deploy', 'site', '--rollback', '--restore-env')
    await expectServed(client, 'first')
    for (const host of fleet.hosts())
      expect(fleet.machines.fetch(fleet.machine(host), `:${PORT}/`)).toBe(`first code with first-token on ${host}\n`)

    await eventually(
      'it has written enough',
      () => linesAfter('acknowledged ', client.stdout).length >= MIN_WRITES,
      STEP_MS,
    )
    client.endInput()
    expect((await client.waitForExit(STEP_MS)).code, `stderr: ${client.stderr.join('\n')}`).toBe(0)
    const acknowledged = linesAfter('acknowledged ', client.stdout)
    const answers = linesAfter('answered ', client.stdout)
    await annotate(`${answers.length} service calls, ${acknowledged.length} entity writes`)
    expect(linesAfter('failed ', client.stdout)).toEqual([])
    expect(linesAfter('stored ', client.stdout).toSorted()).toEqual(acknowledged.toSorted())
  },
)
