// Random commands and faults on five hosts under load. The seed fixes what is drawn, not the scheduling.
// `GREENROOM_ROLLOUT_SEED` asks for other seeds, such as `7` or `7,8,9`, and `GREENROOM_ROLLOUT_ROUNDS` for longer runs.
import { setTimeout as delay } from 'node:timers/promises'
import { expect, onTestFinished, test } from 'vitest'
import { whyNoNetwork } from '../hosts/support/network.ts'
import { eventually } from '../support/eventually.ts'
import { INSTALL_MS } from '../support/installed.ts'
import type { Program } from '../support/program.ts'
import { STEP_MS } from './support/code-hosts.ts'
import { Faults } from './support/fleet/faults.ts'
import { Fleet } from './support/fleet/fleet.ts'
import { Operator } from './support/fleet/operator.ts'
import type { State } from './support/fleet/rollout-model.ts'
import { TracedProject } from './support/fleet/traced-project.ts'

const SEEDS = (process.env['GREENROOM_ROLLOUT_SEED'] ?? '1').split(',').map(Number)
const ROUNDS = Number(process.env['GREENROOM_ROLLOUT_ROUNDS'] ?? 2)
const HOSTS = 5
/** For each deployment. Two rounds have every kind of command. */
const COMMANDS_PER_ROUND = 7
/** The hosts have settled when no process starts or ends for longer than a spare waits. */
const STEADY_MS = 12_000
/** Hosts give up on a silent command after 30 s. Only then does its effect show. */
const DOUBT_MS = 35_000
const POLL_MS = 1_000

/** Prints each answer. Calls may fail, because hosts are killed and services undeployed. */
const CLIENT = `import { run, service, sleep } from 'greenroom'

async function keepCalling(name) {
  const members = service(name).with({ timeoutMs: 3000 })
  for (;;) {
    console.log(name, await members.call(name + '#describe').catch((error) => 'failed: ' + error.code))
    await sleep(40)
  }
}

await run(() => Promise.all(['everywhere', 'pair'].map(keepCalling)))
`

/** One more host accepts code but lacks the tag, so it must never run anything. */
async function startFleet(): Promise<Fleet> {
  const fleet = await Fleet.create(HOSTS + 1 + ROUNDS)
  await fleet.found('web1')
  for (let i = 2; i <= HOSTS; i++) await fleet.add(`web${i}`)
  await fleet.add('bystander', 'batch')
  return fleet
}

async function createOperators(fleet: Fleet, seed: number): Promise<Operator[]> {
  const [first, second] = seed % 2 === 0 ? (['folder', 'file'] as const) : (['file', 'folder'] as const)
  const everywhere = await TracedProject.create(fleet, 'everywhere', first)
  const pair = await TracedProject.create(fleet, 'pair', second)
  for (const project of [everywhere, pair]) onTestFinished(() => noteStarts(fleet, project))
  return [new Operator(fleet, everywhere, 'all', 1_000 * seed + 1), new Operator(fleet, pair, 2, 1_000 * seed + 2)]
}

function noteStarts(fleet: Fleet, project: TracedProject): void {
  for (const { at, edition, host } of project.starts()) fleet.note(`${host} starts ${project.name} ${edition}`, { at })
}

/** Returns the state that the living processes agree on. @throws if the model does not allow them */
function expectAgreement({ project, model, keep }: Operator): State {
  const running = project.running()
  const seen = running.map(({ edition, host }) => `${edition} on ${host}`).join(', ')
  const state = running[0]?.edition ?? 'undeployed'
  expect([...model.possible], `running: ${seen}`).toContain(state)
  if (state === 'undeployed') return state
  const count = keep === 'all' ? HOSTS : keep
  const editions = running.map(({ edition }) => edition)
  expect(editions, `running: ${seen}`).toEqual(Array(count).fill(state))
  expect(new Set(running.map(({ host }) => host)).size, `running: ${seen}`).toBe(count)
  return state
}

async function expectSteadyAgreement(operator: Operator): Promise<State> {
  await delay(POLL_MS)
  const { project, doubtedAt } = operator
  const before = project.starts().length
  expectAgreement(operator)
  await delay(Math.max(STEADY_MS, doubtedAt + DOUBT_MS - Date.now()))
  expect(project.starts().slice(before)).toEqual([])
  return expectAgreement(operator)
}

/** No command helps the hosts. The client and `deployments` must then see what really runs. */
async function expectSettles(operator: Operator, fleet: Fleet, client: Program): Promise<void> {
  const { project, model } = operator
  const { name } = project
  model.settled(await eventually(`${name} settles`, () => expectSteadyAgreement(operator), STEP_MS))
  fleet.note(`${name} has settled on ${[...model.possible].join()}`)
  expect(model.violations(project.starts())).toEqual([])
  expect(project.starts().filter(({ host }) => host === 'bystander')).toEqual([])

  const running = project.running()
  const from = client.stdout.length
  for (const { edition, host } of running) {
    const answer = `${name} edition ${edition} on ${host}`
    await eventually(`the client gets '${answer}'`, () => client.stdout.includes(answer, from), STEP_MS)
  }
  const rows = (await fleet.deployments()).filter((row) => row.name === name && row.state === 'running' && !row.behind)
  expect(rows.map(({ host }) => host.name)).toEqual(running.map(({ host }) => host))
}

test.skipIf(whyNoNetwork() !== undefined).for(SEEDS)(
  'after any commands and faults, hosts settle on the newest good release, and no bad or undeployed one spreads (seed %i)',
  { timeout: (2 + ROUNDS) * INSTALL_MS },
  async (seed, { annotate }) => {
    const fleet = await startFleet()
    const operators = await createOperators(fleet, seed)
    const faults = new Faults(fleet, seed)
    const client = await fleet.startClient({ 'main.js': CLIENT })
    const deployInPeace = async (): Promise<void> =>
      expect(await Promise.all(operators.map((operator) => operator.give({ verb: 'deploy' })))).toEqual(['yes', 'yes'])

    // Two releases, so that the first command may be a rollback.
    await deployInPeace()
    await deployInPeace()
    for (let round = 1; round <= ROUNDS; round++) {
      const commands = Promise.all(operators.map((operator) => operator.giveRandom(COMMANDS_PER_ROUND)))
      await faults.during(commands, `web${HOSTS + round}`)
      fleet.note('the faults have stopped')
      await Promise.all(operators.map((operator) => expectSettles(operator, fleet, client)))
    }
    // The faults have left nothing behind that blocks a command.
    await deployInPeace()

    for (const { project, happened, errors } of operators)
      await annotate([`${project.name}: ${happened.join('; ')}`, ...new Set(errors)].join('\n'))
    await annotate(`faults: ${faults.happened.join('; ')}`)
  },
)
