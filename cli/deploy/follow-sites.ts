import { mkdir } from 'node:fs/promises'
import { join, resolve } from 'node:path'
import { describeFailure } from '../kit/command-error.ts'
import { type MeshView, openMeshView } from '../kit/mesh/mesh-view.ts'
import { withMeshName } from '../kit/mesh/with-mesh.ts'
import type { Output } from '../kit/output/output.ts'
import { visible } from '../kit/output/text.ts'
import { meshPaths } from '../../discovery/admission/mesh-paths.ts'
import { withPriority } from '../../node/actor/journal.ts'
import { pause } from '../../node/async/wait-at-most.ts'
import { codeOf } from '../../node/files/private-files.ts'
import { currentScope } from '../../node/scopes/cancel-scope.ts'
import { askWithin } from '../../nursery/inspect/ask-all.ts'
import { CaddyAdmin } from '../../deploy/proxy/caddy-admin.ts'
import { showUpstream } from '../../deploy/proxy/caddyfile.ts'
import type { LocatedHosts } from '../../deploy/proxy/host-address.ts'
import { LocalCaddy, type Serving } from '../../deploy/proxy/local-caddy.ts'
import { SiteReader } from '../../deploy/proxy/read-sites.ts'
import type { Site } from '../../deploy/proxy/sites.ts'
import { DEFAULT_CADDYFILE } from '../../deploy/proxy/users-caddyfile.ts'
import { readHosts } from '../../deploy/rollout/hosts.ts'
import { PROXY_POLL_MS, scaled } from '../../deploy/waits.ts'
import type { DeployOptions } from './declare.ts'
import { HostLocator } from './host-locator.ts'
import { proxyId, reportSites } from './report-sites.ts'

/** How long `proxy --follow` waits for the list of the mesh's members. @limit Internal */
const MEMBERS_MS = 15_000

/** Keeps a local Caddy up to date until the command is stopped. @throws GreenroomError `NOT_OUR_CONFIG` */
export async function followSites(options: DeployOptions['proxy']): Promise<number> {
  const admin = new CaddyAdmin(options.admin ?? 'localhost:2019')
  // A service has no reader of its output that could go away.
  return await withMeshName({ ...options, follow: false }, async (mesh, output) => {
    const file = resolve(options.file ?? (await defaultFile(mesh)))
    const caddyfile = resolve(options.caddyfile ?? DEFAULT_CADDYFILE)
    const caddy = await LocalCaddy.open({ admin, file, caddyfile, mesh })
    await using follower = new Follower(mesh, await proxyId(file), caddy, output)
    for (;;) {
      await follower.update()
      await pause(scaled(PROXY_POLL_MS), { scopes: [currentScope()] })
    }
  })
}

async function defaultFile(mesh: string): Promise<string> {
  const { kept } = meshPaths(mesh)
  await mkdir(kept, { recursive: true, mode: 0o700 })
  return join(kept, 'sites.caddy')
}

class Follower implements AsyncDisposable {
  readonly #mesh: string
  readonly #id: string
  readonly #caddy: LocalCaddy
  readonly #output: Output
  readonly #locator: HostLocator
  readonly #reader = new SiteReader()
  #meshView: MeshView | undefined
  /** Those of the last update, so that a lasting one is printed once. */
  #warnings = new Set<string>()
  /** With those that Caddy has refused. */
  #wanted: readonly Site[]
  /** The sites that were last printed as served, in JSON. */
  #printed: string | undefined

  constructor(mesh: string, id: string, caddy: LocalCaddy, output: Output) {
    this.#mesh = mesh
    this.#id = id
    this.#caddy = caddy
    this.#output = output
    this.#locator = new HostLocator(mesh)
    this.#wanted = caddy.sites
  }

  /** A failure is a warning, because a later update tries again. */
  async update(): Promise<void> {
    const startedAt = performance.now()
    const omissions: string[] = []
    const warn = (text: string): void => void omissions.push(text)
    const hosts = await this.#readHosts(warn)
    if (hosts !== undefined) this.#wanted = this.#reader.read(hosts, this.#wanted, warn)
    else if (this.#wanted.length === 0) return this.#printWarnings(omissions)

    const { serving, error } = await this.#serve()
    const update = hosts && { startedAt, hosts, wanted: this.#wanted, omissions, serving }
    const untold = update === undefined ? [] : await reportSites(this.#meshView!, this.#id, update)
    if (error !== undefined && codeOf(error) === 'NOT_OUR_CONFIG') throw error
    this.#printWarnings([...omissions, ...describeFaults(serving), ...untold])
    await this.#printSites(serving)
  }

  async [Symbol.asyncDispose](): Promise<void> {
    const meshView = this.#meshView
    this.#meshView = undefined
    await meshView?.[Symbol.asyncDispose]()
  }

  async #readHosts(warn: (text: string) => void): Promise<LocatedHosts | undefined> {
    try {
      await askWithin(MEMBERS_MS, async () => {
        if (this.#meshView === undefined) this.#meshView = await openMeshView(this.#mesh)
        else await this.#meshView.refresh()
      })
      return await this.#locator.locate(await readHosts(this.#meshView!))
    } catch (error) {
      currentScope().throwIfCancelled()
      warn(`the sites stay as they are, because the mesh does not answer: ${describeFailure(error).split('\n')[0]}`)
      // A new connection also has the newest secret and addresses.
      await this[Symbol.asyncDispose]()
      return undefined
    }
  }

  async #serve(): Promise<{ serving: Serving; error?: Error }> {
    try {
      return { serving: await this.#caddy.serve(this.#wanted) }
    } catch (error) {
      currentScope().throwIfCancelled()
      const outage = { code: 'PROXY_FAILED', why: describeFailure(error) } as const
      return { serving: { sites: this.#caddy.sites, faults: new Map(), outage }, error: error as Error }
    }
  }

  #printWarnings(texts: readonly string[]): void {
    const warnings = new Set(texts)
    for (const text of warnings.difference(this.#warnings)) this.#output.note(withPriority('warn', visible(text)))
    this.#warnings = warnings
  }

  async #printSites({ sites, outage }: Serving): Promise<void> {
    const before = this.#printed
    this.#printed = outage === undefined ? JSON.stringify(sites) : undefined
    if (this.#printed === undefined || this.#printed === before) return
    if (this.#output.json) return await this.#output.item(sites)
    const shown = sites.map(({ domain, upstreams }) => `${domain} from ${upstreams.map(showUpstream).join(', ')}`)
    await this.#output.line(`Caddy serves ${shown.join('; ') || 'no deployment'}`)
  }
}

function describeFaults({ sites, faults, outage, unused }: Serving): string[] {
  if (outage !== undefined) return [outage.why]
  const texts = Array.from(faults, ([domain, { why }]) => {
    const isServed = sites.some((site) => site.domain === domain)
    return `${domain} ${isServed ? 'keeps its earlier settings' : 'is left out'}: ${why}`
  })
  return unused === undefined ? texts : [...texts, unused.why]
}
