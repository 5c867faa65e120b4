// Plays one scenario on two hosts: brings a call to its moment, causes the event, and collects the facts.
import assert from 'node:assert/strict'
import { setTimeout as delay } from 'node:timers/promises'
import { resetConnections, stallData, whyNoFirewall } from '../../../hosts/support/firewall.ts'
import { type Machines, startMachines } from '../../../hosts/support/machines.ts'
import type { Host } from '../../../hosts/support/network.ts'
import { eventually } from '../../../support/eventually.ts'
import { deadline } from '../../../support/headroom.ts'
import type { Program } from '../../../support/program.ts'
import type { Identity } from '../fixtures/work.ts'
import { Board, type CallName } from './board.ts'
import { brokenLaws, type CallFacts, type Ending, type Facts } from './laws.ts'
import type { Scenario } from './scenarios.ts'

const FIXTURES = 'test/patterns/model/fixtures'
/** Milliseconds on an idle machine within which every call ends. It covers the heartbeat timeout of a killed host. */
const END_MS = 15_000

interface Stage {
  readonly scenario: Scenario
  readonly machines: Machines
  readonly board: Board
  readonly server: Program
  readonly serverId: string
  readonly caller: Program
  readonly callee: Identity
}

export async function expectLawsHold(scenario: Scenario, skip: (why: string) => never): Promise<void> {
  using machines = startMachines(2)
  const noFirewall = whyNoFirewall(machines.hosts[0]!)
  if (noFirewall !== undefined) skip(noFirewall)
  const facts = await play(await setUp(scenario, machines))
  const broken = brokenLaws(scenario, facts)
  assert.ok(broken.length === 0, JSON.stringify({ broken, scenario, ...facts }, undefined, 1))
  await eventually('no process is left', () =>
    machines.hosts.every((host) => machines.network.pidsOn(host).length === 0),
  )
}

async function setUp(scenario: Scenario, machines: Machines): Promise<Stage> {
  const [near, far] = machines.hosts as [Host, Host]
  const env = { MODEL_BOARD: machines.directory, MODEL_SCENARIO: JSON.stringify(scenario) }
  const server = await machines.start(far, `${FIXTURES}/server.ts`, { env, args: [far.address] })
  const [serverId = '', invitation = ''] = (await server.waitForLine(/ greenroom:\S+$/)).split(' ')
  const args = [near.address, invitation, String(deadline(400))]
  const caller = await machines.start(near, `${FIXTURES}/caller.ts`, { env, args })
  const callee = await read<Identity>(caller, 'callee')
  return { scenario, machines, board: new Board(machines.directory), server, serverId, caller, callee }
}

async function play(stage: Stage): Promise<Facts> {
  const { scenario, board, server, caller } = stage
  using faults = new DisposableStack()
  {
    using _stall = await reachMoment(stage)
    faults.use(await causeEvent(stage))
    await tell(caller, 'second')
    // The seed decides how far the event gets before the call can move again.
    await delay(scenario.stallMs)
  }
  board.raise('go on')
  const endings = { first: await read<Ending>(caller, 'first'), second: await read<Ending>(caller, 'second') }
  caller.endInput()
  assert.equal((await caller.waitForExit(END_MS)).code, 0, caller.stderr.join('\n'))
  server.endInput()
  await server.waitForExit(END_MS)
  // The steps are read last, because a call might start after its caller has given up.
  const factsOf = (name: 'first' | 'second'): CallFacts => ({ ending: endings[name], steps: board.steps(name) })
  return { first: factsOf('first'), second: factsOf('second'), log: [...server.stderr, ...caller.stderr] }
}

/** Makes the first call. It stays at its moment until the result is disposed of and the board says 'go on'. */
async function reachMoment({ scenario, machines, board, caller }: Stage): Promise<Disposable | undefined> {
  const { moment, stallAfterBytes } = scenario
  const [near, far] = machines.hosts as [Host, Host]
  // On a stalled machine a timeout may come before its moment. The laws hold then too.
  const until = (what: string, holds: () => boolean): Promise<boolean> =>
    eventually(what, () => holds() || caller.stdout.includes('the time is over'))
  if (moment === 'queued') {
    await tell(caller, 'blocker')
    await until('the blocker runs', () => board.steps('blocker').length > 0)
  }
  const sender = moment === 'argument in transit' ? near : moment === 'result in transit' ? far : undefined
  const stall = sender && stallData(machines.network.router, sender, stallAfterBytes)
  await tell(caller, 'first')
  if (moment === 'running') await until('the call runs', () => board.steps('first').includes('has its argument'))
  if (moment === 'result in transit') await until('the call answers', () => board.steps('first').includes('answers'))
  if (stall !== undefined) await until('the value is stalled', stall.hasBegun)
  return stall
}

async function causeEvent(stage: Stage): Promise<Disposable | undefined> {
  const { scenario, machines, board, server, caller, callee } = stage
  const { id, pid } = scenario.target === 'root' ? { id: stage.serverId, pid: server.pid } : callee
  switch (scenario.event) {
    case 'cancel':
      await tell(caller, 'cancel')
      break
    case 'timeout':
      await caller.waitForLine('the time is over')
      break
    case 'drain':
      if (scenario.isOtherForm) process.kill(pid, 'SIGTERM')
      else server.type(id)
      break
    case 'SIGTERM':
    case 'kill':
      process.kill(pid, scenario.event === 'kill' ? 'SIGKILL' : 'SIGTERM')
      break
    case 'stray rejection':
      board.raise(`stray ${pid}`)
      break
    case 'cut link':
      return resetConnections(machines.network.router, machines.hosts[0]!)
  }
  return undefined
}

async function tell(caller: Program, command: CallName | 'cancel'): Promise<void> {
  caller.type(command)
  await caller.waitForLine(`did ${command}`)
}

async function read<T>(caller: Program, name: CallName | 'callee'): Promise<T> {
  const line = await caller.waitForLine(new RegExp(`^${name} {`), END_MS)
  return JSON.parse(line.slice(name.length)) as T
}
