// Long: it waits for real elections, and for hosts to give up on a lost owner.
// The router drops the packets without a word. After a pulled plug, as in demo.release.test.ts, it reports the loss.
import { readdirSync } from 'node:fs'
import { expect, onTestFailed, test } from 'vitest'
import { whyNoNetwork } from '../../hosts/support/network.ts'
import { brokenTenures, type Held, type Tenure, tenuresOf } from '../../hosts/support/tenures.ts'
import { deadline } from '../../support/headroom.ts'
import { ROOT_IS_UP } from '../../support/lines.ts'
import { pollSlowly } from '../../support/poll-slowly.ts'
import type { Program } from '../../support/program.ts'
import { Audience } from './support/audience.ts'
import { Stage, STEP_MS } from './support/stage.ts'

const HOSTS = ['alpha', 'beta', 'gamma']

interface Show {
  readonly stage: Stage
  readonly demo: Program
  readonly audience: Audience
  /** Each host's processes before the demo. */
  readonly idle: ReadonlyMap<string, number[]>
}

async function until<T>(what: string, condition: () => T | Promise<T>): Promise<NonNullable<T>> {
  return (await pollSlowly(what, condition, STEP_MS))!
}

/** Sets the machines up with the commands of docs/reference/demo.md. */
async function startShow(): Promise<Show> {
  const stage = await Stage.open(...HOSTS)
  await stage.up('alpha', ['--allow-code'])
  const invitation = await stage.greenroom('alpha', 'invite')
  for (const name of ['beta', 'gamma']) {
    const root = await stage.start(name, ['up', '--allow-code', '--join', '-'])
    root.type(invitation)
    await root.waitForLine(ROOT_IS_UP, STEP_MS)
  }
  await stage.greenroom('laptop', 'join', invitation)
  const idle = new Map(HOSTS.map((name) => [name, stage.pids(name)]))
  const demo = await stage.start('laptop', ['demo'])
  onTestFailed(() => console.log([...demo.stdout, ...demo.stderr].join('\n')))
  const show = { stage, demo, idle, audience: await Audience.of(stage, demo) }
  await untilShopRunsOn(show, HOSTS)
  return show
}

/** Waits until the command has said that these hosts take part, and that the others are gone. */
async function untilCommandNames({ demo }: Show, hosts: readonly string[]): Promise<void> {
  for (const name of HOSTS) {
    const line = `${name} ${hosts.includes(name) ? 'takes part' : 'is gone'}`
    await until(`the last word is '${line}'`, () => demo.stdout.findLast((one) => one.startsWith(name)) === line)
  }
}

/** Waits until the command and the page agree that only these hosts take part, and that no call fails there. */
async function untilShopRunsOn(show: Show, hosts: readonly string[]): Promise<void> {
  const { audience } = show
  await untilCommandNames(show, hosts)
  const since = Date.now()
  await until(`only ${hosts.join()} serve, and no call fails`, () => {
    const catalogues = audience.actors('demo:catalogue')
    const serving = catalogues.filter(({ reading }) => reading?.served && reading.failed === 0 && reading.at > since)
    return catalogues.length === hosts.length && hosts.every((name) => serving.some(({ host }) => host === name))
  })
  await until('one of them prints the receipts', () => hosts.includes(printerOf(audience) ?? ''))
}

async function untilArbiter({ audience }: Show): Promise<{ name: string; term: number }> {
  return await until('the page shows an arbiter', () => audience.arbiter())
}

/** The host of `demo:receipts`, if there is exactly one. */
function printerOf(audience: Audience): string | undefined {
  const hosts = new Set(audience.actors('demo:receipts').map(({ host }) => host))
  return hosts.size === 1 ? [...hosts][0] : undefined
}

/** Drops all packets of a host, and waits until the others have its work and it has stopped its own. */
async function cutOff(show: Show, name: string, ...bystanders: Program[]): Promise<void> {
  const { stage, audience } = show
  const others = HOSTS.filter((other) => other !== name)
  const rest = [...others, 'laptop'].map((other) => stage.host(other))
  const branches = stage.pids(...others)
  stage.machines.network.split([stage.host(name)], rest)
  await untilIdle(show, name, ...bystanders)
  await until('another host is the arbiter', () => others.includes(audience.arbiter()?.name ?? ''))
  await untilShopRunsOn(show, others)
  expect(stage.pids(...others), 'the other hosts keep their processes').toEqual(branches)
}

async function heal(show: Show): Promise<void> {
  show.stage.machines.network.heal()
  await untilShopRunsOn(show, HOSTS)
}

async function untilIdle({ stage, idle }: Show, name: string, ...bystanders: Program[]): Promise<void> {
  const ofDemo = (): number[] =>
    stage.pids(name).filter((pid) => !idle.get(name)!.includes(pid) && !bystanders.some((one) => one.pid === pid))
  await until(`${name} has no process of the demo`, () => ofDemo().length === 0)
}

/** Starts a program without a port that claims a name, and reports while it holds it. */
async function startWitness({ stage }: Show, on: string): Promise<Program> {
  const witness = await stage.machines.start(stage.host(on), 'test/hosts/fixtures/claiming-program.ts', {
    args: [JSON.stringify({ mesh: 'studio', name: `witness@${on}` })],
  })
  await witness.waitForLine('ready', STEP_MS)
  witness.type('root')
  await witness.waitForLine('claiming', STEP_MS)
  return witness
}

function tenuresSeenBy(...witnesses: Program[]): Tenure[] {
  const reports = witnesses.flatMap(({ stdout }) => stdout.filter((line) => line.startsWith('{')))
  return tenuresOf(reports.map((line) => JSON.parse(line) as Held))
}

/** Cuts the arbiter off together with a claim's holder, which then asks the old arbiter for the name again. */
async function replaceArbiter(show: Show): Promise<void> {
  const before = await untilArbiter(show)
  const inside = await startWitness(show, before.name)
  await inside.waitForLine('"held"', STEP_MS)
  const outside = await startWitness(show, 'laptop')
  const askAgain = inside.waitForLine(/^lost$/, STEP_MS).then(() => inside.type('root'))
  await Promise.all([cutOff(show, before.name, inside), askAgain, outside.waitForLine('"held"', STEP_MS)])
  expect((await untilArbiter(show)).term).toBeGreaterThan(before.term)

  await heal(show)
  outside.kill()
  await until('the claim returns', () => tenuresSeenBy(inside).length > 1)
  inside.kill()
  await inside.waitForExit(STEP_MS)
  const tenures = tenuresSeenBy(inside, outside)
  expect(brokenTenures(tenures)).toEqual([])
  expect(tenures.map(({ holder }) => holder)).toEqual([before.name, 'laptop', before.name].map((on) => `witness@${on}`))
}

test.skipIf(whyNoNetwork() !== undefined)(
  'the demo goes on through silent cuts of its arbiters and its printer, a claim never has two holders, and nothing is left',
  { timeout: deadline(600_000) },
  async () => {
    const show = await startShow()
    const { stage, demo, audience, idle } = show
    await replaceArbiter(show)
    await cutOff(show, await until('one host prints the receipts', () => printerOf(audience)))
    // The manual allows the next cut as soon as the command says that the host takes part again.
    stage.machines.network.heal()
    await untilCommandNames(show, HOSTS)
    await cutOff(show, (await untilArbiter(show)).name)
    await heal(show)

    demo.kill('SIGINT')
    expect((await demo.waitForExit(STEP_MS)).code).toBe(130)
    for (const name of HOSTS) expect(stage.pids(name)).toEqual(idle.get(name))
    await until('the laptop has no process', () => stage.pids('laptop').length === 0)
    expect(readdirSync(stage.folder('laptop'))).toEqual([])
    for (const name of HOSTS)
      await until(
        `${name} lists no actor of the demo`,
        async () => !(await stage.greenroom(name, 'actors')).includes('demo'),
      )
  },
)
