// Long: it waits for real leases.
// Three hosts of the last release are upgraded in turn. The work never runs twice, and the mesh ends with a roll.
import { randomBytes } from 'node:crypto'
import { describe, expect, test } from 'vitest'
import { profiles } from '../../discovery/records/profile.ts'
import type { RunOptions } from '../../index.ts'
import type { ElectionSnapshot } from '../../observe.ts'
import { block } from '../hosts/support/firewall.ts'
import { type Machines, startMachines } from '../hosts/support/machines.ts'
import { shareSecret } from '../hosts/support/member.ts'
import { monotonic } from '../hosts/support/monotonic.ts'
import { type Host, whyNoNetwork } from '../hosts/support/network.ts'
import { eventually } from '../support/eventually.ts'
import { expectNothingLeft } from '../support/expect-nothing-left.ts'
import { INSTALL_MS } from '../support/installed.ts'
import { lastReleaseFixture } from '../support/last-release.ts'
import { type Program, startProgram } from '../support/program.ts'
import { stop } from './support/bank-machine.ts'

const HOLDER = new URL('fixtures/upgraded-holder.ts', import.meta.url)
const MESH = 'upgrade'
/** Longer than a verdict, an election and a grace period in profile `lan`. */
const RECOVERY_MS = 45_000

/** The programs of three hosts. All but the first join that one. */
class Hosts {
  readonly running = new Map<Host, Program>()
  readonly #all: Program[] = []
  readonly #machines: Machines
  readonly #options: RunOptions

  constructor(machines: Machines, options: RunOptions) {
    this.#machines = machines
    this.#options = options
    const folders = machines.hosts.map((host) => machines.env(host)['XDG_RUNTIME_DIR']!)
    shareSecret(MESH, folders, randomBytes(32))
  }

  async start(host: Host, build: 'old' | 'new'): Promise<void> {
    const [first] = this.#machines.hosts
    const join = host === first ? [] : [`${first!.address}:4001`]
    const options = { ...this.#options, mesh: MESH, name: `h${host.number}`, profile: 'lan', listen: [':4001'], join }
    const program = await startProgram(build === 'old' ? await lastReleaseFixture(HOLDER) : HOLDER, {
      args: [JSON.stringify(options)],
      command: host.command,
      env: this.#machines.env(host),
      fromModules: build === 'old',
    })
    this.running.set(host, program)
    this.#all.push(program)
    await program.waitForLine(/^election/, RECOVERY_MS)
  }

  /** Each moment of work, earliest first. */
  work(): { program: Program; token: string; at: number }[] {
    const lines = this.#all.flatMap((program) => program.stdout.map((line) => ({ program, words: line.split(' ') })))
    const held = lines.filter(({ words }) => words[0] === 'held' && words.length === 3)
    return held
      .map(({ program, words }) => ({ program, token: words[1]!, at: Number(words[2]) }))
      .sort((a, b) => a.at - b.at)
  }

  async untilWorking(among: readonly Host[] = this.#machines.hosts): Promise<Host> {
    const since = monotonic()
    const worker = () => {
      const last = this.work().at(-1)
      return among.find((host) => last !== undefined && last.at > since && last.program === this.running.get(host))
    }
    return (await eventually('the work runs', worker, RECOVERY_MS))!
  }

  async untilElected(host: Host, isRight: (election: ElectionSnapshot) => boolean): Promise<void> {
    const last = () => this.running.get(host)!.stdout.findLast((line) => /^election .*\}$/.test(line))!
    await eventually(
      `h${host.number} knows its electors`,
      () => isRight(JSON.parse(last().slice('election '.length)) as ElectionSnapshot),
      RECOVERY_MS,
    )
  }
}

describe.skipIf(whyNoNetwork() !== undefined)('a rolling upgrade (needs root)', { timeout: INSTALL_MS }, () => {
  expectNothingLeft()

  test.for<[string, RunOptions]>([
    ['no option', {}],
    ['named electors', { arbiter: { quorum: ['h1', 'h2', 'h3'] } }],
    ['a count of electors', { arbiter: { quorum: 3 } }],
  ])('with %s has one holder throughout, and in a partition afterwards', async ([, options]) => {
    using machines = startMachines(3)
    const hosts = new Hosts(machines, options)
    for (const host of machines.hosts) await hosts.start(host, 'old')
    // In the last release, an arbiter that was elected before it knew another host hands over to nobody.
    for (const host of machines.hosts) await hosts.untilElected(host, ({ committee }) => committee.length === 3)
    await hosts.untilWorking()

    for (const host of machines.hosts) {
      await stop(hosts.running.get(host)!)
      await hosts.start(host, 'new')
      await hosts.untilElected(host, ({ committee, waits }) => committee.length === 3 && waits === null)
      await hosts.untilWorking()
    }
    // The seats of the oldest roots have no addresses, and neither have those from old vote files.
    const hasRoll = ({ mode, electors = [] }: ElectionSnapshot): boolean =>
      electors.filter(({ id, address }) => id !== null && (address !== null || mode === 'quorum')).length === 3
    for (const host of machines.hosts) await hosts.untilElected(host, hasRoll)

    // Each stop hands the claims over. A declared elector first abstains for a lease, and may miss that.
    const moments = hosts.work().map(({ at }) => at)
    const pauseMs = Math.max(...moments.slice(1).map((at, index) => at - moments[index]!))
    expect(pauseMs).toBeLessThan(options.arbiter === undefined ? profiles.lan.claimLease : RECOVERY_MS)

    const holder = await hosts.untilWorking()
    const others = machines.hosts.filter((host) => host !== holder)
    {
      using _cut = block(machines.network.router, holder, others, 'drop')
      await hosts.untilWorking(others)
      await hosts.untilElected(holder, ({ waits }) => waits?.includes('1 of 3 electors') === true)
    }
    await Promise.all(hosts.running.values().map(stop))

    // Two holders would take turns in the record, so a lower token would follow a higher one.
    const tokens = hosts.work().map(({ token }) => token)
    expect(tokens).toEqual(tokens.toSorted())
  })
})
