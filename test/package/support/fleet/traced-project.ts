// A project whose processes record themselves, so that a test need not trust what greenroom says of them.
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { writeFiles } from '../workspace.ts'
import type { Fleet } from './fleet.ts'

export const TRIAL_MS = 3_000
/** After a release is ready, and well before its trial ends. */
const CRASH_MS = 2_200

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

const SERVER = `import { createServer } from 'node:http'
import { joinMesh } from 'greenroom'
import { about, describe } from './service.js'

await joinMesh({ modules: [about] })
createServer((request, response) => response.end(describe())).listen(process.env.PORT)
`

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
    return `import { appendFileSync, readFileSync } from 'node:fs'
import { expose } from 'greenroom'

const edition = ${edition}
const host = process.env.TEST_HOST
const shared = (file) => ${JSON.stringify(this.#shared)} + '/' + file
const start = { edition, variable: Number(process.env.EDITION), host, pid: process.pid, at: Date.now() }
appendFileSync(shared('starts'), JSON.stringify(start) + '\\n')

const starts = readFileSync(shared('starts'), 'utf8').split('\\n').slice(0, -1).map((line) => JSON.parse(line))
const [, secondHost] = new Set(starts.filter((one) => one.edition === edition).map((one) => one.host))
const flaw = readFileSync(shared('flaw-' + edition), 'utf8')
function crash() {
  throw new Error('edition ' + edition + ' ' + flaw)
}
if (flaw === 'throws at the start') crash()
if (flaw === 'crashes after seconds') setTimeout(crash, ${CRASH_MS})
if (flaw === 'crashes on the second host' && host === secondHost) setTimeout(crash, ${CRASH_MS})

export const describe = () => 'edition ' + edition + ' on ' + host
export const about = expose(import.meta, { describe }, '${this.name}')
`
  }
}
