import { targetOf } from '../../discovery/records/actor-info.ts'
import { ProtocolError } from '../../node/errors/errors.ts'
import * as shape from '../../node/input/shapes.ts'
import type { Target } from '../../rpc/caller/target.ts'
import { ask } from '../../rpc/functions/define-builtin.ts'
import { CODE_GROUP } from '../../features/code/code-host.ts'
import { askAll } from '../../nursery/inspect/ask-all.ts'
import { DEPLOYMENTS } from '../builtins.ts'
import type { ReleaseContext } from '../process/release-context.ts'
import { INSTANCE_STATUS } from '../records/instance-status.ts'

/** Other hosts that a host without a healthy instance asks about theirs. @limit Internal */
const MAX_HEALTH_PEERS = 4
/** How long it waits for their answers, and how long all of its instances use those. @limit Internal */
const HEALTH_PEERS_MS = 2_000

/** The part of an answer to `deployments` that matters here. */
const REPORTS = shape.list(
  shape.object({
    name: shape.string,
    current: shape.optional(
      shape.object({ settings: shape.optional(shape.object({ health: shape.optional(shape.string) })) }),
    ),
    health: shape.optional(shape.list(INSTANCE_STATUS)),
  }),
)

export interface OtherHost {
  readonly id: string
  /** `healthy` if any instance is. `unknown` if the host is silent, refuses, or does not run the same check. */
  readonly health: 'healthy' | 'failing' | 'unknown'
}

const latest = new WeakMap<ReleaseContext, { readonly at: number; readonly hosts: Promise<OtherHost[]> }>()

/** How a deployment fares on a few of its other hosts. */
export async function otherHosts(context: ReleaseContext): Promise<OtherHost[]> {
  let asked = latest.get(context)
  if (asked === undefined || performance.now() - asked.at > HEALTH_PEERS_MS) {
    asked = { at: performance.now(), hosts: askHosts(context) }
    latest.set(context, asked)
  }
  return await asked.hosts
}

async function askHosts(context: ReleaseContext): Promise<OtherHost[]> {
  const hosts = await chooseHosts(context)
  const answers = await askAll(hosts, async (host) => await askHost(context, host), HEALTH_PEERS_MS)
  return answers.map(({ actor, value }) => ({ id: actor.id, health: value ?? 'unknown' }))
}

/** All hosts choose the lowest ids, so they agree on which host is the first. */
async function chooseHosts({ runtime, name }: ReleaseContext): Promise<Target[]> {
  const { discovery, rpc, self } = runtime
  const records = await ask(rpc.portal(self), DEPLOYMENTS, name)
  const listed = records.find((record) => record.name === name)?.hosts ?? []
  return discovery.state.registry
    .members(CODE_GROUP)
    .map(targetOf)
    .filter((root) => root.id !== self.id && listed.some((host) => host.id === root.id || host.name === root.name))
    .toSorted((a, b) => (a.id < b.id ? -1 : 1))
    .slice(0, MAX_HEALTH_PEERS)
}

async function askHost({ runtime, name, release }: ReleaseContext, host: Target): Promise<OtherHost['health']> {
  const answer = await ask(runtime.rpc.portal(host), DEPLOYMENTS, name)
  const reports = shape.read(REPORTS, answer, (why) => new ProtocolError(why))
  const { current, health } = reports.find((report) => report.name === name) ?? {}
  if (health === undefined || current?.settings?.health !== release.settings?.health) return 'unknown'
  return health.some(({ state }) => state === 'running') ? 'healthy' : 'failing'
}
