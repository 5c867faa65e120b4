// A project whose processes record themselves, so that a test need not trust what greenroom says of them.
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { fixtureScript } from '../../../support/fixture-source.ts'
import { writeFiles } from '../workspace.ts'
import type { Fleet } from './fleet.ts'

export const TRIAL_MS = 3_000

export type Form = 'file' | 'folder'
export type Flaw = 'throws at the start' | 'crashes after seconds' | 'crashes on the second host'

/** One process of a deployment. */
export interface Start {
  /** Each deploy has a new one, in its code and in its variable `EDITION`. */
  readonly edition: number
  readonly variable: number
  readonly host: string
  readonly pid: number
  readonly at: number
}

const SERVER = fixtureScript(new URL('../../fixtures/traced/server.ts', import.meta.url))

export class TracedProject {
  readonly name: string
  /** The arguments of `deploy` that depend on the form. */
  readonly args: readonly string[]
  readonly #fleet: Fleet
  /** A folder that all hosts can write to. */
  readonly #shared: string

  private constructor(fleet: Fleet, name: string, form: Form) {
    this.name = name
    this.args = form === 'file' ? [`${name}/service.js`, '--name', name] : [name, '--port', '8123', '--health', '/']
    this.#fleet = fleet
    this.#shared = join(fleet.machines.directory, name)
    mkdirSync(this.#shared)
    writeFileSync(join(this.#shared, 'starts'), '')
  }

  static async create(fleet: Fleet, name: string, form: Form): Promise<TracedProject> {
    const files = { 'package.json': JSON.stringify({ name, type: 'module' }), 'server.js': SERVER }
    if (form === 'file') await fleet.linkProject(name)
    else await writeFiles(join(fleet.workspace, name), files)
    return new TracedProject(fleet, name, form)
  }

  /** Replaces the code. The flaw lasts until the result is disposed, so a release that spreads later would stay up. */
  edit(edition: number, flaw: Flaw | undefined): Disposable {
    const flawFile = join(this.#shared, `flaw-${edition}`)
    writeFileSync(flawFile, flaw ?? '')
    writeFileSync(join(this.#fleet.workspace, this.name, 'service.js'), this.#source(edition))
    return { [Symbol.dispose]: () => writeFileSync(flawFile, '') }
  }

  starts(): Start[] {
    const lines = readFileSync(join(this.#shared, 'starts'), 'utf8').split('\n').slice(0, -1)
    return lines.map((line) => JSON.parse(line) as Start)
  }

  /** The processes that are alive now. */
  running(): Start[] {
    const starts = this.starts()
    const runningOn = (host: string): Start[] =>
      this.#fleet.pidsOn(host).flatMap((pid) => starts.findLast((one) => one.pid === pid && one.host === host) ?? [])
    return this.#fleet.hosts().flatMap(runningOn)
  }

  #source(edition: number): string {
    return fixtureScript(new URL('../../fixtures/traced/service.ts', import.meta.url))
      .replace('$EDITION', String(edition))
      .replace('$SHARED', this.#shared)
      .replace('$NAME', this.name)
  }
}
