// Plays the guide "Embedding" on two hosts, with its own files and commands.
// Long: it generates, installs and builds two projects.
import { cp, mkdir, readFile, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import type { ActorStats } from '../../index.ts'
import { closePorts, openOnly, whyNoFirewall } from '../hosts/support/firewall.ts'
import { hideFolder } from '../hosts/support/hide-folder.ts'
import { type Machines, startMachines } from '../hosts/support/machines.ts'
import { type Host, whyNoNetwork } from '../hosts/support/network.ts'
import { eventually } from '../support/eventually.ts'
import { expectNothingLeft } from '../support/expect-nothing-left.ts'
import { execute, INSTALL_MS, packedTarball } from '../support/installed.ts'
import { pollSlowly } from '../support/poll-slowly.ts'
import { type Program, startProgram } from '../support/program.ts'
import { QUIET } from '../support/quiet.ts'
import { PUBLISHED_BEFORE } from './support/generated-projects.ts'
import { type Command, readPage, Script, STEP_MS } from './support/reader.ts'
import { writeFiles } from './support/workspace.ts'

const GUIDE = readPage('docs/guides/embedding.md')
const { version } = JSON.parse(readPage('package.json')) as { version: string }
const BUYERS = join(import.meta.dirname, 'fixtures/buyers.ts')
const RAW_CLIENT = join(import.meta.dirname, 'fixtures/raw-client.ts')
const PURCHASES = 1_000

/** One of the guide's projects on its host, which cannot see the other project. */
class Project {
  readonly host: Host
  readonly folder: string
  readonly #name: string
  readonly #home: string
  readonly #prefix: readonly string[]
  readonly #env: NodeJS.ProcessEnv

  constructor(machines: Machines, index: 0 | 1, name: string) {
    this.host = machines.hosts[index]!
    this.#name = name
    this.#home = join(machines.directory, `home${index}`)
    this.folder = join(this.#home, name)
    this.#prefix = [...this.host.command, ...hideFolder(join(machines.directory, `home${1 - index}`))]
    this.#env = { ...machines.env(this.host), npm_config_update_notifier: 'false' }
  }

  /** Runs the commands outside the host, which reaches no registry, and then writes the guide's files. */
  async create(commands: readonly Command[]): Promise<void> {
    await mkdir(this.#home)
    await cp(await packedTarball(), join(this.#home, `greenroom-${version}.tgz`))
    const env = { CI: '1', npm_config_yes: 'true', npm_config_audit: 'false', npm_config_before: PUBLISHED_BEFORE }
    await execute('sh', ['-ec', commands.map(({ line }) => line).join('\n')], this.#home, { env })
    for (const [, project, path, code] of GUIDE.matchAll(/^```ts\n\/\/ (\w+)\/(.+)\n([^]*?)^```/gm))
      if (project === this.#name) await writeFiles(this.folder, { [path!]: code! })
  }

  /** Runs a line of shell that must succeed, and returns its stdout. */
  async run(line: string, env: NodeJS.ProcessEnv = {}): Promise<string> {
    const [command, ...args] = [...this.#prefix, 'sh', '-c', line]
    return (await execute(command, args, this.folder, { env: { ...this.#env, ...env } })).trim()
  }

  /** Starts a line of shell, which replaces the shell so that it gets the signals. */
  async start(line: string): Promise<Program> {
    const shell = { node: 'sh', nodeArgs: ['-c'], fromModules: true }
    return await startProgram(`exec ${line}`, { ...shell, command: this.#prefix, cwd: this.folder, env: this.#env })
  }

  async untilSucceeds(line: string): Promise<void> {
    await pollSlowly(line, async () => await this.run(`${line} && echo done`), STEP_MS)
  }
}

/** The two steps that the guide gives in prose. */
async function editByHand(billing: Project, shop: Project): Promise<void> {
  const file = join(billing.folder, 'src/app.module.ts')
  const edited = (await readFile(file, 'utf8')).replace('providers: [', 'providers: [BillingService, ')
  await writeFile(file, `import { BillingService } from './billing.service.js'\n${edited}`)
  await cp(join(billing.folder, 'src/api.ts'), join(shop.folder, 'api.ts'))
}

/** Waits until billing is up, and runs so many generators. */
async function untilStreams(billing: Project, count: number): Promise<void> {
  const hasCount = async (): Promise<boolean> => {
    const described = await billing.run('node_modules/.bin/greenroom describe billing --mesh acme --json')
    const { stats } = JSON.parse(described) as { stats: ActorStats }
    return (stats.functions.find(({ id }) => id === 'billing#watch')?.inFlight ?? 0) === count
  }
  await pollSlowly(`billing runs ${count} streams`, hasCount, STEP_MS)
}

/** Buys before, during and after an event. Each answer must have its own request's id. Returns the cents paid. */
async function buyAround(shop: Project, event?: () => Promise<void>): Promise<readonly string[]> {
  const buyers = await shop.start(`node "${BUYERS}"`)
  const buyMore = async (): Promise<void> => {
    const goal = buyers.stdout.length + PURCHASES
    await eventually(`${goal} purchases`, () => buyers.stdout.length >= goal || buyers.stderr.length > 0, STEP_MS)
  }
  await buyMore()
  await event?.()
  await buyMore()
  buyers.endInput()
  await expectCleanExit(buyers)
  return buyers.stdout
}

/** Sends a request's body only when the shop has closed its port. It must still reach billing. */
async function stopDuringRequest(shop: Project, fastify: Program): Promise<void> {
  const body = '{"cents":7}'
  const headers = ['host: shop', 'content-type: application/json', `content-length: ${body.length + 1}`]
  const client = await shop.start(`node "${RAW_CLIENT}" 8080`)
  for (const line of ['POST /buy HTTP/1.1', ...headers, 'expect: 100-continue', '']) client.type(`${line}\r`)
  await client.waitForLine('100 Continue')
  fastify.kill('SIGTERM')
  await shop.untilSucceeds('! curl -s localhost:8080')
  client.type(body)
  await client.waitForLine('200 OK')
  await expectCleanExit(client)
  expect(client.stdout).toContain('connection: close')
  await expectCleanExit(fastify)
}

async function expectCleanExit(program: Program): Promise<void> {
  const { code } = await program.waitForExit(STEP_MS)
  expect({ code, stderr: program.stderr }).toEqual({ code: 0, stderr: QUIET })
}

async function expectTestsAndTypes(billing: Project, shop: Project, script: Script): Promise<void> {
  expect(await billing.run(script.next('npm test').line)).toContain('2 passed')
  expect(await billing.run('npm run test:e2e')).toContain('1 passed')
  await billing.run('npx tsc --noEmit')
  expect(await shop.run(script.next('node --test').line)).toContain('pass 1')
  const check = script.next('tsc').line
  await shop.run(check)
  await shop.run("sed -i 's/charge(cents: number)/charge(cents: string)/' api.ts")
  await expect(shop.run(check)).rejects.toThrow(/app\.ts.*TS2345/)
}

expectNothingLeft(10_000)

test('the guide has under 8,000 bytes', () => {
  expect(Buffer.byteLength(GUIDE)).toBeLessThan(8_000)
})

test('a Fastify shop behind a firewall calls NestJS', { timeout: 2 * INSTALL_MS }, async ({ skip }) => {
  const noNetwork = whyNoNetwork()
  if (noNetwork !== undefined) skip(noNetwork)
  using machines = startMachines(2)
  const billing = new Project(machines, 0, 'billing')
  const shop = new Project(machines, 1, 'shop')
  const noFirewall = whyNoFirewall(shop.host)
  if (noFirewall !== undefined) skip(noFirewall)
  openOnly(billing.host, 4001)
  closePorts(shop.host, 'drop')

  const script = new Script(GUIDE)
  await billing.create(['new billing', 'cd', 'install'].map((part) => script.next(part)))
  const build = script.next('build').line
  const startBilling = script.next('node dist').line
  const invite = script.next('invite').line
  await shop.create(['mkdir', 'cd', 'init', 'fastify', 'typescript'].map((part) => script.next(part)))
  await editByHand(billing, shop)

  await billing.run(build)
  let nest = await billing.start(startBilling)
  await untilStreams(billing, 0)
  await shop.run(script.next('join').line, { INVITATION: await billing.run(invite) })
  const fastify = await shop.start(script.next('node main').line)
  await shop.untilSucceeds('curl -s localhost:8080')

  // Concurrent requests keep their ids, and the stream has each sale once.
  const watchSales = script.next('/sales').line
  const sales = await shop.start(watchSales)
  await untilStreams(billing, 1)
  const buy = script.next('/buy')
  expect(await shop.run(buy.line)).toBe(buy.shown.trim())
  const paid = ['250', ...(await buyAround(shop))]
  await eventually('the stream has all sales', () => sales.stdout.length >= paid.length)
  expect(sales.stdout.toSorted()).toEqual(paid.toSorted())

  // Clients who hang up end their idle streams, also before the first item.
  const clients = await Promise.all(Array.from({ length: 20 }, async () => await shop.start(watchSales)))
  await untilStreams(billing, clients.length + 1)
  for (const client of [sales, ...clients]) client.kill()
  await untilStreams(billing, 0)

  // A restart loses no request.
  await buyAround(shop, async () => {
    nest.kill('SIGTERM')
    await expectCleanExit(nest)
    nest = await billing.start(startBilling)
  })

  // Nor does one whose drain a stream holds up. That stream fails, and does not look complete.
  const cut = await shop.start(watchSales)
  await untilStreams(billing, 1)
  await buyAround(shop, async () => {
    nest.kill('SIGTERM')
    expect(await nest.waitForExit(STEP_MS)).toMatchObject({ code: 0 })
    nest = await billing.start(startBilling)
  })
  expect((await cut.waitForExit()).code).toBeGreaterThan(0)

  // The shop stops despite an open stream, and billing when its peer is cancelled.
  const last = await shop.start(watchSales)
  await untilStreams(billing, 1)
  await stopDuringRequest(shop, fastify)
  await last.waitForExit()
  await untilStreams(billing, 0)
  await billing.run('npx --no greenroom cancel billing --mesh acme')
  expect(await nest.waitForExit(STEP_MS)).toMatchObject({ code: 0 })

  await expectTestsAndTypes(billing, shop, script)
  expect(script.left).toEqual([])
  for (const host of machines.hosts)
    await eventually('no process is left', () => machines.network.pidsOn(host).length === 0, STEP_MS)
})
