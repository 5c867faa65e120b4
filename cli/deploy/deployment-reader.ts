import type { MeshView } from '../kit/mesh/mesh-view.ts'
import type { MeshPoll } from '../kit/model/mesh-poll.ts'
import type { ActorRef } from '../../index.ts'
import { ask } from '../../rpc/functions/define-builtin.ts'
import { CODE_GROUP } from '../../features/code/code-host.ts'
import { askAll, unanswered } from '../../nursery/inspect/ask-all.ts'
import { DEPLOYMENTS } from '../../deploy/builtins.ts'
import { type DeploymentRow, deploymentRows, isChanging, isUnhealthy } from '../../deploy/status/deployment-rows.ts'
import type { HostDeployments } from '../../deploy/status/merged-deployment.ts'
import { findHost } from '../../deploy/policy/placement.ts'
import { readDeployments } from '../../deploy/records/shapes.ts'
import { withStoreFaults } from './with-store-faults.ts'

/** Time between two requests of a live view for the deployments of a root with `allowCode`. @limit Internal */
const DEPLOYMENTS_POLL_MS = 2_000
/** Departed hosts whose deployments are still shown. The oldest is dropped first. */
const MAX_DEPARTED_HOSTS = 100

const AWAY = { state: 'away', behind: false, ready: 0, actor: null, health: [], activity: null } as const

/** The deployments of a mesh, as last read. */
interface DeploymentsView {
  readonly rows: readonly DeploymentRow[]
  /** Hosts that may have further deployments. */
  readonly silent: readonly { readonly host: ActorRef; readonly why: string }[]
}

export const DEPLOYMENTS_POLL: MeshPoll<DeploymentsView> = {
  intervalMs: DEPLOYMENTS_POLL_MS,
  open: (meshView) => new DeploymentReader(meshView),
}

/** Polls the roots that accept code. It sends nothing in a mesh without any. */
class DeploymentReader {
  readonly #meshView: MeshView
  /** Includes old answers about deployments that no present host knows, so that those stay listed as away. */
  #answers: readonly HostDeployments[] = []

  constructor(meshView: MeshView) {
    this.#meshView = meshView
  }

  /** Returns undefined if there is no such root, and no deployment is known. */
  async read(): Promise<DeploymentsView | undefined> {
    const meshView = this.#meshView
    const hosts = meshView.members().filter(({ parent, groups }) => parent === null && groups.includes(CODE_GROUP))
    const answers = await askAll(hosts, async (host) => readDeployments(await ask(meshView.portal(host), DEPLOYMENTS)))
    const fresh = answers.flatMap(({ actor, value }) =>
      value === undefined ? [] : [{ host: actor, deployments: value }],
    )
    const listed = new Set(fresh.flatMap(({ deployments }) => deployments.map(({ name }) => name)))
    const old = this.#answers
      .filter(
        ({ host }) =>
          findHost(
            fresh.map((one) => one.host),
            host,
          ) === undefined,
      )
      .map(({ host, deployments }) => ({ host, deployments: deployments.filter(({ name }) => !listed.has(name)) }))
    this.#answers = [...old.filter(({ deployments }) => deployments.length > 0).slice(-MAX_DEPARTED_HOSTS), ...fresh]
    const silent = unanswered(answers).map(({ actor: { name, id }, silent: why }) => ({ host: { name, id }, why }))
    const rows = deploymentRows(this.#answers).map((row): DeploymentRow => {
      if (fresh.some(({ host }) => host.id === row.host.id)) return row
      const problem = silent.find(({ host }) => host.id === row.host.id)?.why ?? null
      const outdated = listed.has(row.name) ? {} : { rollout: null, keep: null }
      return { ...row, ...AWAY, ...outdated, problem }
    })
    return hosts.length + rows.length === 0 ? undefined : { rows: withStoreFaults(rows, meshView.members()), silent }
  }
}

/** `dim`: a spare, or a change that takes its course. */
export function deploymentTone(row: DeploymentRow): 'good' | 'dim' | 'warn' | 'bad' {
  const { state, behind, storeFault, failedTrial, activity } = row
  if (state === 'restarting' || state === 'unreadable' || storeFault !== null) return 'bad'
  if (failedTrial || isUnhealthy(row)) return 'bad'
  if (isChanging(row)) return activity!.problem === null ? 'dim' : 'warn'
  if (state === 'spare') return 'dim'
  return state === 'running' && !behind ? 'good' : 'warn'
}
