// Random commands and faults on hosts under load. The seed fixes what is drawn, not the scheduling.
import { setTimeout as delay } from 'node:timers/promises'
import { expect, onTestFinished } from 'vitest'
import { TRIAL_LEASE_MS } from '../../../../deploy/waits.ts'
import { eventually } from '../../../support/eventually.ts'
import { fixtureScript } from '../../../support/fixture-source.ts'
import type { Program } from '../../../support/program.ts'
import { STEP_MS } from '../code-hosts.ts'
import { Faults } from './faults.ts'
import { Fleet, FLEET_WAIT_SCALE } from './fleet.ts'
import { Operator } from './operator.ts'
import type { State } from './rollout-model.ts'
import { TracedProject } from './traced-project.ts'

export interface FaultRun {
  readonly seed: number
  readonly hosts: number
  /** Each round loses one host for good, and ends when all have settled. */
  readonly rounds: number
  /** For each deployment. Fourteen commands include every kind. */
  readonly commandsPerRound: number
}

/** The hosts have settled when no process starts or ends for longer than a spare waits. */
const STEADY_MS = 12_000
/** A silent command's effect shows only after the hosts have given up on it. */
const DOUBT_MS = FLEET_WAIT_SCALE * TRIAL_LEASE_MS + 5_000
const POLL_MS = 1_000

const CLIENT = fixtureScript(new URL('../../fixtures/traced/client.ts', import.meta.url))

/** One more host accepts code but lacks the tag, so it must never run anything. */
async function startFleet({ hosts, rounds }: FaultRun): Promise<Fleet> {
  const fleet = await Fleet.create(hosts + 1 + rounds)
  await fleet.found('web1')
  for (let i = 2; i <= hosts; i++) await fleet.add(`web${i}`)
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
function expectAgreement({ project, model, keep }: Operator, fleet: Fleet): State {
  const running = project.running()
  const seen = running.map(({ edition, host }) => `${edition} on ${host}`).join(', ')
  const state = running[0]?.edition ?? 'undeployed'
  expect([...model.possible], `running: ${seen}`).toContain(state)
  if (state === 'undeployed') return state
  const count = keep === 'all' ? fleet.hosts('web').length : keep
  const editions = running.map(({ edition }) => edition)
  expect(editions, `running: ${seen}`).toEqual(Array(count).fill(state))
  expect(new Set(running.map(({ host }) => host)).size, `running: ${seen}`).toBe(count)
  return state
}

async function expectSteadyAgreement(operator: Operator, fleet: Fleet): Promise<State> {
  await delay(POLL_MS)
  const { project, doubtedAt } = operator
  const before = project.starts().length
  expectAgreement(operator, fleet)
  await delay(Math.max(STEADY_MS, doubtedAt + DOUBT_MS - Date.now()))
  expect(project.starts().slice(before)).toEqual([])
  return expectAgreement(operator, fleet)
}

/** No command helps the hosts. The client and `deployments` must then see what really runs. */
async function expectSettles(operator: Operator, fleet: Fleet, client: Program): Promise<void> {
  const { project, model } = operator
  const { name } = project
  model.settled(await eventually(`${name} settles`, () => expectSteadyAgreement(operator, fleet), STEP_MS))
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

/** Throws unless the hosts settle as the model allows after each round. Returns what has happened, for the report. */
export async function playFaults(run: FaultRun): Promise<string[]> {
  const { seed, hosts, rounds, commandsPerRound } = run
  const fleet = await startFleet(run)
  const operators = await createOperators(fleet, seed)
  const faults = new Faults(fleet, seed)
  const client = await fleet.startClient({ 'main.js': CLIENT })
  const deployInPeace = async (): Promise<void> =>
    expect(await Promise.all(operators.map((operator) => operator.give({ verb: 'deploy' })))).toEqual(['yes', 'yes'])

  // Two releases, so that the first command may be a rollback.
  await deployInPeace()
  await deployInPeace()
  for (let round = 1; round <= rounds; round++) {
    const commands = Promise.all(operators.map((operator) => operator.giveRandom(commandsPerRound)))
    await faults.during(commands, `web${hosts + round}`)
    fleet.note('the faults have stopped')
    await Promise.all(operators.map((operator) => expectSettles(operator, fleet, client)))
  }
  // The faults have left nothing behind that blocks a command.
  await deployInPeace()

  return [...operators.map(describeCommands), `faults: ${faults.happened.join('; ')}`]
}

function describeCommands({ project, happened, errors }: Operator): string {
  return [`${project.name}: ${happened.join('; ')}`, ...new Set(errors)].join('\n')
}
