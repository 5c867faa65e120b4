// Deployments outlive their project, and every host that a command has sent them to.
import { rename, rm } from 'node:fs/promises'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { whyNoNetwork } from '../hosts/support/network.ts'
import { eventually } from '../support/eventually.ts'
import { INSTALL_MS, newProject } from '../support/installed.ts'
import { pollSlowly } from '../support/poll-slowly.ts'
import { startPostgres, whyNoPostgres } from '../support/postgres.ts'
import type { Program } from '../support/program.ts'
import { useScaledWaits } from '../support/scaled-waits.ts'
import { STEP_MS } from './support/code-hosts.ts'
import { Fleet, FLEET_WAIT_SCALE } from './support/fleet/fleet.ts'
import { writeFiles } from './support/workspace.ts'

const PORT = '8123'
/** Each old host, the founder first, and the empty one that replaces it. */
const SUCCESSORS = { old1: 'new1', old2: 'new2', old3: 'new3' }
/** Each has a group and an entity kind of its name. */
const DEPLOYMENTS = [
  { name: 'orders', source: 'app/orders.js', flags: ['--keep', 'all'], hosts: 3 },
  { name: 'site', source: 'app', flags: ['--keep', 'all', '--port', PORT, '--health', '/'], hosts: 3 },
  { name: 'quotes', source: 'app/quotes.js', flags: ['--keep', '2'], hosts: 2 },
]
const NAMES = DEPLOYMENTS.map(({ name }) => name)

const serviceModule = (name: string, edition: string): string => `import { entity, expose } from 'greenroom'

export const append = (self, entry) => self.state.entries.push(entry)
export const read = (self) => self.state.entries
export const lists = entity(import.meta, '${name}-list', { append, read }, { initial: () => ({ entries: [] }) })

export const describe = () => '${edition} code with ' + process.env.TOKEN + ' on ' + process.env.TEST_HOST
export const about = expose(import.meta, { describe }, '${name}')
`

const SERVER = `import express from 'express'
import { joinMesh } from 'greenroom'
import { about, describe, lists } from './site.js'

await joinMesh({ modules: [about, lists] })
express().get('/', (request, response) => response.send(describe())).listen(process.env.PORT)
`

/** Calls without retries until its input ends, and prints each outcome. Then it prints what the entities hold. */
const CLIENT = `import { run, service, sleep } from 'greenroom'

const KEYS = ['a', 'b', 'c', 'd', 'e', 'f', 'g']

async function repeat(name, call) {
  for (let i = 0; !process.stdin.readableEnded; i++) {
    console.log(await call(i).catch((error) => ['failed', new Date().toISOString(), name, error].join(' ')))
    await sleep(150)
  }
}

async function use(name) {
  const { append, lists, read } = await import('./' + name + '.js')
  const members = service(name)
  const ask = async () => name + ' has ' + (await members.call(name + '#describe'))
  const write = async (i) => {
    await lists.get(KEYS[i % KEYS.length]).run(append, i)
    return 'acknowledged ' + name + ' ' + i
  }
  await Promise.all([repeat(name, ask), repeat(name, write)])
  for (const key of KEYS) for (const i of await lists.get(key).run(read)) console.log('stored ' + name + ' ' + i)
}

process.stdin.resume()
await run(() => Promise.all(${JSON.stringify(NAMES)}.map(use)))
`

function modulesOf(edition: string): Record<string, string> {
  return Object.fromEntries(NAMES.map((name) => [`${name}.js`, serviceModule(name, edition)]))
}

/** Deploys two releases of everything, and deletes the project. Only the variables tell a host of the database. */
async function deployAndDelete(fleet: Fleet, store: string): Promise<void> {
  const app = join(fleet.workspace, 'app')
  const packages = ['express@5.2.1', 'pg@8.23.1']
  await rename(await newProject({ manifest: { name: 'site', type: 'module' }, packages }), app)
  for (const edition of ['first', 'second']) {
    const variables = `GREENROOM_STORE=${store}\nTOKEN=${edition}-token\n`
    await writeFiles(app, { ...modulesOf(edition), 'server.js': SERVER, '.env': variables })
    for (const { name, source, flags } of DEPLOYMENTS) {
      const settings = edition === 'first' ? ['--on', 'tag=web', '--group', name, '--trial', '1s', ...flags] : []
      await fleet.greenroom('deploy', source, '--env-file', 'app/.env', ...settings)
    }
  }
  await rm(app, { recursive: true })
}

/** Follows the manual. */
async function replace(fleet: Fleet, old: string, successor: string): Promise<void> {
  await fleet.add(successor)
  const isReady = async (): Promise<boolean> => {
    const rows = (await fleet.deployments()).filter(({ host }) => host.name === successor)
    expect(rows.map(({ state }) => state)).toEqual(NAMES.map(() => expect.stringMatching(/^(running|spare)$/)))
    return true
  }
  await pollSlowly(`${successor} runs each deployment, or is its spare`, isReady, STEP_MS)
  await fleet.stop(old)
  fleet.remove(old)
}

/** Waits until each deployment answers from all of its hosts. No answer may come from another release. */
async function expectServed(client: Program, edition: string): Promise<void> {
  const from = client.stdout.length
  for (const { name, hosts } of DEPLOYMENTS) {
    const answers = (): string[] => [...new Set(linesAfter(`${name} has `, client.stdout.slice(from)))]
    await eventually(`${name} answers from ${hosts} hosts`, () => answers().length >= hosts, STEP_MS)
    expect(answers()).toEqual(Array(hosts).fill(expect.stringContaining(`${edition} code with ${edition}-token`)))
  }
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
    const client = await fleet.startClient({ ...modulesOf('client'), 'main.js': CLIENT })
    await expectServed(client, 'second')

    for (const [old, successor] of Object.entries(SUCCESSORS)) await replace(fleet, old, successor)
    await expectServed(client, 'second')

    for (const name of NAMES) await fleet.greenroom('deploy', name, '--rollback')
    await expectServed(client, 'first')
    for (const host of fleet.hosts())
      expect(fleet.machines.fetch(fleet.machine(host), `:${PORT}/`)).toBe(`first code with first-token on ${host}\n`)

    client.endInput()
    expect((await client.waitForExit(STEP_MS)).code, `stderr: ${client.stderr.join('\n')}`).toBe(0)
    const acknowledged = linesAfter('acknowledged ', client.stdout)
    const answers = NAMES.flatMap((name) => linesAfter(`${name} has `, client.stdout))
    await annotate(`${answers.length} service calls, ${acknowledged.length} entity writes`)
    expect(linesAfter('failed ', client.stdout)).toEqual([])
    expect(linesAfter('stored ', client.stdout).toSorted()).toEqual(acknowledged.toSorted())
    for (const name of NAMES) expect(linesAfter(name, acknowledged).length).toBeGreaterThan(100)
  },
)
