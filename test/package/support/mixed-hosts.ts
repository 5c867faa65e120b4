import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as delay } from 'node:timers/promises'
import { REPLACE_AFTER_MS, WAIT_SCALE_VARIABLE } from '../../../deploy/waits.ts'
import { fixtureScript } from '../../support/fixture-source.ts'
import { BankMachine, poll } from './bank-machine.ts'
import type { Build } from './builds.ts'

/** Hosts of this build shorten their waits by this factor. Released builds ignore it. */
const WAIT_SCALE = 0.3
/** Long enough for a host to hear of a plan and act on it. No condition shows that it will not. */
const QUIET_MS = 2_000
/** Above the time after which a spare takes over. */
export const TAKEOVER_MS: number = WAIT_SCALE * REPLACE_AFTER_MS + QUIET_MS

export const EVERYWHERE: readonly string[] = ['--on', 'name=*']

const till = (edition: string, crashesOn: string): string =>
  fixtureScript(new URL('../fixtures/till.ts', import.meta.url))
    .replaceAll('$EDITION', edition)
    .replace('$CRASHES_ON', crashesOn)

interface Host {
  readonly machine: BankMachine
  readonly startsFile: string
  root?: AsyncDisposable | undefined
}

/** Hosts of any build, and a laptop for each of two builds, with the file `till.js`. The first host must stay up. */
export class MixedHosts implements AsyncDisposable {
  readonly laptop: BankMachine
  readonly #olderLaptop: BankMachine
  readonly #folder: string
  readonly #hosts = new Map<string, Host>()
  #invitation: string | undefined

  constructor(folder: string, current: Build, older: Build) {
    this.#folder = folder
    this.laptop = new BankMachine(join(folder, 'laptop'), current)
    this.#olderLaptop = new BankMachine(join(folder, 'older'), older)
  }

  /** Starts each host with its build. One that has run before keeps its files. */
  async up(builds: Record<string, Build>): Promise<void> {
    for (const [name, build] of Object.entries(builds)) {
      const host = this.#hosts.get(name) ?? (await this.#add(name, build))
      host.machine.install(build)
      const root = await host.machine.up(name, { HOST_NAME: name, [WAIT_SCALE_VARIABLE]: String(WAIT_SCALE) })
      host.root = root
      if (this.#invitation === undefined) await this.#inviteLaptop(host.machine, root.address)
    }
  }

  async stop(name: string): Promise<void> {
    const host = this.#hosts.get(name)!
    await host.root?.[Symbol.asyncDispose]()
    host.root = undefined
  }

  /** Joins the laptop that has the older command. Call it once, when a host is up. */
  async joinOlderLaptop(): Promise<BankMachine> {
    await this.#olderLaptop.greenroom('join', this.#invitation!)
    return this.#olderLaptop
  }

  /** Deploys with this build's command, without a trial. Returns the warnings. */
  async deploy(edition: string, ...flags: string[]): Promise<string> {
    return await this.laptop.warningsOf('deploy', this.write(edition), '--trial', '0', ...flags)
  }

  /** Deploys the edition `bad`, which must fail its trial on that host. Returns stderr. */
  async failTrialOn(host: string, ...flags: string[]): Promise<string> {
    const file = this.write('bad', { crashesOn: host })
    const stderr = await this.laptop.failureOf('deploy', file, '--trial', '6s', ...flags)
    assert.match(stderr, new RegExp(`failed its trial on ${host}: [^]*the till is jammed`))
    return stderr
  }

  /** Returns the file's name. */
  write(edition: string, { crashesOn = '' } = {}): string {
    for (const laptop of [this.laptop, this.#olderLaptop]) laptop.write('till.js', till(edition, crashesOn))
    return 'till.js'
  }

  /** Every edition that a host has started, in order. */
  starts(name: string): string[] {
    return readFileSync(this.#hosts.get(name)!.startsFile, 'utf8').split(' ').slice(0, -1)
  }

  /** Waits until exactly these hosts run the deployment, with these editions. */
  async untilRunning(editions: Record<string, string>): Promise<void> {
    const check = async (): Promise<true> => {
      assert.deepEqual(await this.#editions(), editions)
      return true
    }
    await poll('the hosts run the expected editions', check)
  }

  /** As {@link untilRunning}, and then no host starts or stops anything. */
  async expectSteady(editions: Record<string, string>, quietMs: number = QUIET_MS): Promise<void> {
    const allStarts = (): string[][] => [...this.#hosts.keys()].map((name) => this.starts(name))
    await this.untilRunning(editions)
    const before = allStarts()
    await delay(quietMs)
    assert.deepEqual(await this.#editions(), editions)
    assert.deepEqual(allStarts(), before)
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all([...this.#hosts.keys()].map(async (name) => await this.stop(name)))
  }

  async #add(name: string, build: Build): Promise<Host> {
    const machine = new BankMachine(join(this.#folder, name), build)
    const host = { machine, startsFile: machine.write('starts.txt', '') }
    this.#hosts.set(name, host)
    if (this.#invitation !== undefined) await machine.greenroom('join', this.#invitation)
    return host
  }

  async #inviteLaptop(first: BankMachine, address: string): Promise<void> {
    this.#invitation = await first.greenroom('invite', '--address', address)
    await this.laptop.greenroom('join', this.#invitation)
  }

  /** Asks the deployed actors themselves. */
  async #editions(): Promise<Record<string, unknown>> {
    const editions: Record<string, unknown> = {}
    for (const { host, actor } of await this.laptop.deployments())
      if (actor !== null)
        editions[host.name] = JSON.parse(await this.laptop.greenroom('call', actor, 'till#edition', '--json'))
    return editions
  }
}
