import { readFile } from 'node:fs/promises'
import { dirname } from 'node:path'
import { describeError, GreenroomError } from '../../node/errors/errors.ts'
import { codeOf, unlessMissing } from '../../node/files/private-files.ts'
import * as shape from '../../node/input/shapes.ts'
import { currentScope } from '../../node/scopes/cancel-scope.ts'
import { PROXY_RETRY_MS, scaled } from '../waits.ts'
import { explainAbsence, parseOffline } from './absent-caddy.ts'
import { type CaddyAdmin, takenPort, whyNoConnection } from './caddy-admin.ts'
import { block, caddyfileOf } from './caddyfile.ts'
import { type CaddySite, type SitesAndFaults, withDirectives } from './directives.ts'
import { addEach, type Attempt, loadSites } from './load-sites.ts'
import type { Fault } from './proxy-report.ts'
import { SitesFile } from './sites-file.ts'
import type { Site } from './sites.ts'
import { findImport, importLine, withStandIn } from './users-caddyfile.ts'

/** The parts of a configuration that show whose it is. */
const CONFIG = shape.nullable(
  shape.object({
    apps: shape.optional(shape.entries(shape.unchecked())),
    logging: shape.optional(shape.object({ logs: shape.optional(shape.entries(shape.unchecked())) })),
  }),
)

const MATCHER = shape.object({
  host: shape.optional(shape.list(shape.string)),
  path: shape.optional(shape.unchecked()),
})
const ROUTE = shape.object({
  match: shape.optional(shape.list(MATCHER)),
  handle: shape.optional(shape.list(shape.unchecked())),
})
const SERVERS = shape.entries(shape.object({ routes: shape.optional(shape.list(ROUTE)) }))
const HTTP_CONFIG = shape.object({ apps: shape.object({ http: shape.object({ servers: SERVERS }) }) })

/** A configuration whose port is still in use is offered again after this time, as Caddy may now be its user. @limit Internal */
const TAKEN_PORT_MS = 600_000

interface Places {
  readonly admin: CaddyAdmin
  /** The file of the sites, which is ours. Absolute. */
  readonly file: string
  /** The user's own Caddyfile, which is never written. It need not exist. Absolute. */
  readonly caddyfile: string
  readonly mesh: string
}

/** The sites that Caddy last took. */
export interface Serving extends SitesAndFaults {
  /** Why it takes no change at all. */
  readonly outage?: Fault
}

/**
 * Keeps the sites in a running Caddy, and those that it has taken in a file. If the user's Caddyfile imports that file,
 * Caddy reloads the user's. Otherwise the sites are Caddy's whole configuration, and it must have had no other.
 */
export class LocalCaddy {
  readonly #places: Places
  readonly #file: SitesFile
  readonly #takenPorts = new TakenPorts()
  /** The text of the user's Caddyfile, and its import of our file. */
  #users: { readonly text: string; readonly pattern?: string | undefined } = { text: '' }
  /** The sites that Caddy runs, as text. Undefined if they are unknown. */
  #loaded: string | undefined
  /** The sites that were last asked for, as text, and what came of it. */
  #last: { readonly wanted: string; readonly serving: Serving } | undefined
  /** Set while Caddy is out of reach. */
  #absence: Fault | undefined
  /** When to look again for causes outside the sites, by `performance.now()`. */
  #reviewAt = 0

  /** @throws GreenroomError `NOT_OUR_CONFIG` */
  static async open(places: Places): Promise<LocalCaddy> {
    return new LocalCaddy(places, await SitesFile.open(places.file))
  }

  private constructor(places: Places, file: SitesFile) {
    this.#places = places
    this.#file = file
  }

  /** As they are in the file. */
  get sites(): readonly Site[] {
    return this.#file.sites
  }

  /**
   * Makes Caddy serve as many of these sites as it takes.
   *
   * @throws GreenroomError `NOT_OUR_CONFIG`, `CADDY_UNREACHABLE`, `CADDY_REFUSED`, `NOT_WRITTEN`
   */
  async serve(sites: readonly Site[]): Promise<Serving> {
    try {
      await this.#file.createIfMissing()
      await this.#readUsersCaddyfile()
      const silence = await this.#places.admin.whySilent()
      return await (silence === undefined ? this.#update(sites) : this.#awaitReturn(silence))
    } catch (error) {
      this.#forgetLoaded()
      throw error
    }
  }

  async #readUsersCaddyfile(): Promise<void> {
    const { caddyfile, file } = this.#places
    const text = (await unlessMissing(readFile(caddyfile, 'utf8'))) ?? ''
    if (text === this.#users.text) return
    this.#reviewAt = 0
    this.#takenPorts.clear()
    this.#users = { text, pattern: findImport(text, dirname(caddyfile), file) }
  }

  async #update(sites: readonly Site[]): Promise<Serving> {
    this.#absence = undefined
    if (this.#users.pattern === undefined) await this.#requireOwnConfig()
    const read = await withDirectives(sites, this.#places.caddyfile, this.#file.sites)
    const wanted = JSON.stringify(read.sites)
    if (wanted !== this.#last?.wanted || (this.#startReview() && (await this.#needsRetry(this.#last.serving))))
      this.#last = { wanted, serving: await this.#loadAndSave(read.sites) }
    const { serving } = this.#last
    return { ...serving, faults: new Map([...serving.faults, ...read.faults]), unused: read.unused }
  }

  /** Whether a refusal may have ended, or the user has given a site's name to one of their own. */
  async #needsRetry({ sites, faults, outage }: Serving): Promise<boolean> {
    const hasClash = (await this.#parse(sites)) !== undefined && (await this.#parse([])) === undefined
    if (hasClash) this.#loaded = undefined
    return hasClash || faults.size > 0 || outage !== undefined
  }

  async #loadAndSave(wanted: readonly CaddySite[]): Promise<Serving> {
    try {
      const before = this.#loaded
      const serving = await loadSites(wanted, this.#file.sites, { parse: this.#parse, load: this.#load })
      await (this.#loaded === before ? this.#file.save(serving.sites) : this.#saveAndReload(serving.sites))
      return serving
    } catch (error) {
      if (codeOf(error) !== 'CADDY_REFUSED') throw error
      this.#loaded = undefined
      const why = (error as Error).message
      if (takenPort(why) === undefined) return this.#unchanged({ code: 'CADDY_REFUSED', why })
      return {
        sites: this.#file.sites,
        faults: new Map(wanted.map(({ domain }) => [domain, { code: 'PORT_TAKEN', why }])),
      }
    }
  }

  /** The reload changes nothing if all is well. It shows that Caddy can read the file, as it must at its next start. */
  async #saveAndReload(sites: readonly CaddySite[]): Promise<void> {
    const { admin, caddyfile } = this.#places
    const before = this.#file.sites
    await this.#file.save(sites)
    const why = this.#users.pattern === undefined ? undefined : await refusalOf(admin.load(importLine(caddyfile)))
    if (why === undefined) return
    await this.#file.save(before)
    throw new GreenroomError('CADDY_REFUSED', why)
  }

  readonly #parse: Attempt = async (sites) => {
    const config = this.#configWith(sites)
    const adapting = this.#places.admin.adapt(config)
    const why = await refusalOf(adapting)
    if (why !== undefined) return withOwnLines(why, config, sites)
    const clash = repeatedNames(await adapting).find((name) => sites.some(({ domain }) => domain === name))
    return clash && `${this.#places.caddyfile} has a site for ${clash} too`
  }

  readonly #load: Attempt = async (sites) => {
    const text = caddyfileOf(sites)
    if (text === this.#loaded) return undefined
    const config = this.#configWith(sites)
    const foreseen = (await this.#takenPorts.refusalOf(config)) ?? (await this.#parse(sites))
    if (foreseen !== undefined) return foreseen
    const why = await refusalOf(this.#places.admin.load(config))
    if (why === undefined) this.#loaded = text
    else this.#takenPorts.add(config, why)
    return why
  }

  /** Caddy's whole configuration. Without the user's, an unused logger marks it as ours. */
  #configWith(sites: readonly CaddySite[]): string {
    const { admin, mesh, file, caddyfile } = this.#places
    const { pattern } = this.#users
    if (pattern !== undefined) return withStandIn(caddyfile, pattern, file, caddyfileOf(sites))
    const logger = block(`log ${markOf(mesh)}`, ['output discard', `include ${markOf(mesh)}`])
    const options = block('', [`admin ${admin.address}`, ...logger])
    return `${options.join('\n').trim()}\n\n${caddyfileOf(sites)}`
  }

  /** After its restart, Caddy has no configuration, and gets the sites again. */
  async #requireOwnConfig(): Promise<void> {
    const { admin, mesh, file, caddyfile } = this.#places
    const config = shape.tryRead(CONFIG, await admin.config())
    if (config?.logging?.logs?.some(([name]) => name === markOf(mesh)) === true) return
    this.#forgetLoaded()
    if (config !== undefined && (config?.apps?.length ?? 0) === 0) return
    const cure = `add the line 'import ${file}' to ${caddyfile}, or name the Caddyfile that has it with --caddyfile`
    throw new GreenroomError('NOT_OUR_CONFIG', `Caddy has a configuration of its own, which stays as it is: ${cure}`)
  }

  /** Finds out why Caddy is out of reach, and sees to it that our file does not keep it from starting. */
  async #awaitReturn(silence: string): Promise<Serving> {
    this.#forgetLoaded()
    this.#takenPorts.clear()
    if (this.#startReview() || this.#absence === undefined) {
      const remarks = await this.#dropClashes()
      const { code, why } = await explainAbsence(this.#users.text, silence)
      this.#absence = { code, why: [why, ...remarks].join('; ') }
    }
    return this.#unchanged(this.#absence)
  }

  /** Takes the names out of the file that the user's Caddyfile has too. Returns remarks on what has prevented that. */
  async #dropClashes(): Promise<string[]> {
    const { sites } = this.#file
    if (this.#users.pattern === undefined || sites.length === 0) return []
    // Directives may need Caddy's own rights and variables.
    const parse: Attempt = async (tried) =>
      await parseOffline(this.#configWith(tried.map((site) => ({ ...site, directives: undefined }))))
    try {
      const why = await parse([])
      if (why !== undefined) return [`'caddy adapt' refuses the Caddyfile: ${why}`]
      const sifted = await addEach([], sites, parse)
      if (sifted.refusals.length > 0) await this.#file.save(sifted.sites)
      return []
    } catch (error) {
      currentScope().throwIfCancelled()
      return [`its files were not checked (${describeError(error)})`]
    }
  }

  /** Returns whether a review is due, and if so, plans the next. */
  #startReview(): boolean {
    if (performance.now() < this.#reviewAt) return false
    this.#reviewAt = performance.now() + scaled(PROXY_RETRY_MS)
    return true
  }

  #unchanged(outage: Fault): Serving {
    return { sites: this.#file.sites, faults: new Map(), outage }
  }

  #forgetLoaded(): void {
    this.#loaded = undefined
    this.#last = undefined
  }
}

/** Whether a Caddyfile has an `import` line that covers a file. @param folder that of the Caddyfile */
export function importsFile(caddyfile: string, folder: string, file: string): boolean {
  return findImport(caddyfile, folder, file) !== undefined
}

function markOf(mesh: string): string {
  return `greenroom-${mesh}`
}

async function refusalOf(request: Promise<unknown>): Promise<string | undefined> {
  try {
    await request
    return undefined
  } catch (error) {
    if (codeOf(error) !== 'CADDY_REFUSED') throw error
    return (error as Error).message
  }
}

/** Caddy calls the text of a request `Caddyfile`. This names the line in the file of directives instead. */
function withOwnLines(refusal: string, config: string, sites: readonly CaddySite[]): string {
  const lines = config.split('\n')
  return refusal.replaceAll(/(?<![/\w])Caddyfile:(\d+)/g, (_place, number: string) => {
    const headOf = ({ domain }: Site): number => lines.indexOf(`${domain} {`) + 1
    const site = sites.findLast((one) => headOf(one) < Number(number))
    if (site?.directives === undefined) return 'the generated sites'
    const line = Math.min(Number(number) - headOf(site), site.directives.split('\n').length)
    return `${site.file ?? `the earlier directives of ${site.domain}`}:${line}`
  })
}

/**
 * The names that have two sites on one port. Caddy refuses that only if both are spelled alike. With `a.com` and
 * `https://a.com`, the first hides the second.
 *
 * @param config in Caddy's JSON form
 */
function repeatedNames(config: unknown): string[] {
  const servers = shape.tryRead(HTTP_CONFIG, config)?.apps.http.servers ?? []
  return servers.flatMap(([, { routes = [] }]) => {
    // Neighbouring sites of one name share a route, in which each has one handler.
    const sites = routes.flatMap(({ match = [], handle = [] }) => handle.flatMap(() => match))
    const wholeSites = sites.filter(({ path }) => path === undefined)
    const names = wholeSites.flatMap(({ host = [] }) => host).map((name) => name.toLowerCase())
    return names.filter((name, index) => names.indexOf(name) < index)
  })
}

/**
 * The configurations that Caddy has refused because a port is taken. Each such load can leave Caddy with a stale
 * listener on another port, so they are not offered again while the port is in use.
 */
class TakenPorts {
  /** By the configuration. */
  readonly #refusals = new Map<string, string>()
  #expiresAt = 0

  add(config: string, refusal: string): void {
    if (takenPort(refusal) === undefined) return
    if (this.#refusals.size === 0) this.#expiresAt = performance.now() + TAKEN_PORT_MS
    this.#refusals.set(config, refusal)
  }

  /** The earlier refusal, if its cause lasts. */
  async refusalOf(config: string): Promise<string | undefined> {
    if (performance.now() > this.#expiresAt) this.clear()
    const refusal = this.#refusals.get(config)
    if (refusal === undefined) return undefined
    if ((await whyNoConnection({ host: '127.0.0.1', port: takenPort(refusal)! })) === undefined) return refusal
    this.clear()
    return undefined
  }

  clear(): void {
    this.#refusals.clear()
  }
}
