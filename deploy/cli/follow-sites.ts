import { mkdir } from 'node:fs/promises'
import { join, resolve } from 'node:path'
import { describeFailure } from '../../cli/kit/command-error.ts'
import { type MeshView, openMeshView } from '../../cli/kit/mesh/mesh-view.ts'
import { withMeshName } from '../../cli/kit/mesh/with-mesh.ts'
import type { Output } from '../../cli/kit/output/output.ts'
import { visible } from '../../cli/kit/output/text.ts'
import { meshPaths } from '../../discovery/admission/mesh-paths.ts'
import { withPriority } from '../../node/actor/journal.ts'
import { pause } from '../../node/async/wait-at-most.ts'
import { codeOf } from '../../node/files/private-files.ts'
import { currentScope } from '../../node/scopes/cancel-scope.ts'
import { askWithin } from '../../nursery/inspect/ask-all.ts'
import { CaddyAdmin } from '../proxy/caddy-admin.ts'
import { showUpstream } from '../proxy/caddyfile.ts'
import { LocalCaddy } from '../proxy/local-caddy.ts'
import { SiteReader } from '../proxy/read-sites.ts'
import type { Site } from '../proxy/sites.ts'
import { type Hosts, readHosts } from '../rollout/hosts.ts'
import { PROXY_POLL_MS, scaled } from '../waits.ts'
import type { DeployOptions } from './declare.ts'

/** How long `proxy --follow` waits for the list of the mesh's members. @limit Internal */
const MEMBERS_MS = 15_000

/** Keeps a local Caddy up to date until the command is stopped. @throws GreenroomError `NOT_OUR_CONFIG` */
export async function followSites(options: DeployOptions['proxy']): Promise<number> {
  const admin = new CaddyAdmin(options.admin ?? 'localhost:2019')
  // A service has no reader of its output that could go away.
  return await withMeshName({ ...options, follow: false }, async (mesh, output) => {
    const file = resolve(options.file ?? (await defaultFile(mesh)))
    const caddyfile = resolve(options.caddyfile ?? '/etc/caddy/Caddyfile')
    await using follower = new Follower(mesh, await LocalCaddy.open({ admin, file, caddyfile, mesh }), output)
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
  readonly #caddy: LocalCaddy
  readonly #output: Output
  readonly #reader = new SiteReader()
  #meshView: MeshView | undefined
  /** Those of the last update, so that a lasting one is printed once. */
  #warnings = new Set<string>()

  constructor(mesh: string, caddy: LocalCaddy, output: Output) {
    this.#mesh = mesh
    this.#caddy = caddy
    this.#output = output
  }

  /** A failure is a warning, because the next update tries again. */
  async update(): Promise<void> {
    const warnings = new Set<string>()
    const warn = (text: string): void => void warnings.add(text)
    const hosts = await this.#readHosts(warn)
    const isUnknown = hosts === undefined && this.#caddy.sites.length === 0
    const sites = hosts === undefined ? this.#caddy.sites : this.#reader.read(hosts, this.#caddy.sites, warn)
    try {
      if (!isUnknown && (await this.#caddy.serve(sites))) await this.#report(sites)
    } catch (error) {
      currentScope().throwIfCancelled()
      if (codeOf(error) === 'NOT_OUR_CONFIG') throw error
      warn(describeFailure(error))
    }
    for (const text of warnings.difference(this.#warnings)) this.#output.note(withPriority('warn', visible(text)))
    this.#warnings = warnings
  }

  async [Symbol.asyncDispose](): Promise<void> {
    const meshView = this.#meshView
    this.#meshView = undefined
    await meshView?.[Symbol.asyncDispose]()
  }

  async #readHosts(warn: (text: string) => void): Promise<Hosts | undefined> {
    try {
      await askWithin(MEMBERS_MS, async () => {
        if (this.#meshView === undefined) this.#meshView = await openMeshView(this.#mesh)
        else await this.#meshView.refresh()
      })
      return await readHosts(this.#meshView!)
    } catch (error) {
      currentScope().throwIfCancelled()
      warn(`the sites stay as they are, because the mesh does not answer: ${describeFailure(error).split('\n')[0]}`)
      // A new connection also has the newest secret and addresses.
      await this[Symbol.asyncDispose]()
      return undefined
    }
  }

  async #report(sites: readonly Site[]): Promise<void> {
    if (this.#output.json) return await this.#output.item(sites)
    const shown = sites.map(({ domain, upstreams }) => `${domain} from ${upstreams.map(showUpstream).join(', ')}`)
    await this.#output.line(`Caddy serves ${shown.join('; ') || 'no deployment, because none has a --domain'}`)
  }
}
