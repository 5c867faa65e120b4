// Every actor loads this file, so it imports only the types of the implementation.
import { GreenroomError } from '../node/errors/errors.ts'
import type { ActorRuntime } from '../nursery/runtime/actor-runtime.ts'
import type { Feature, FeatureHooks } from '../nursery/runtime/feature.ts'
import { LazyState } from '../nursery/runtime/runtime-state.ts'
import { serve, serveWith } from '../rpc/functions/define-builtin.ts'
import { acceptsCode } from '../features/code/feature.ts'
import {
  CATCH_UP,
  CHECK_TRIAL,
  COLLECT_GARBAGE,
  DEPLOY_RELEASE,
  DEPLOY_WITH_COMMAND,
  DEPLOYMENT_NAME,
  DEPLOYMENT_VARIABLES,
  DEPLOYMENTS,
  EXEC_IN_DEPLOYMENT,
  MERGE_PLANS,
  OPEN_RUNS,
  PROXY_REPORTS,
  REPORT_PROXY,
  RESTART_DEPLOYMENT,
  SEND_PLANS,
  SEND_RELEASE,
  SET_UP_DEPLOYED,
  TRIAL_WARNING,
  UNDEPLOY,
  UNREADY_DEPLOYMENTS,
} from './builtins.ts'
import { deployedDefaults, HIDDEN_VARIABLE } from './actor/deployed-defaults.ts'
import type { Keeper } from './keeper/keeper.ts'
import type { ProxyReports } from './proxy/proxy-report.ts'

const keepers = new LazyState<Keeper>(async () => (await import('./keeper/keeper.ts')).Keeper)
const proxyReports = new LazyState<ProxyReports>(async () => (await import('./proxy/proxy-report.ts')).ProxyReports)

/** Runs deployed files and folders under a root with `allowCode`. */
export const deploy: Feature = {
  hostDefaults(mesh) {
    const deployed = deployedDefaults(mesh)
    if (deployed === undefined) return undefined
    const { host: _host, ...options } = deployed
    return options
  },
  builtins: [
    serve(DEPLOYMENTS, (runtime: ActorRuntime, _peer, name) => keepers.of(runtime)?.list(name) ?? []),
    serve(UNREADY_DEPLOYMENTS, async (runtime: ActorRuntime) => (await keepers.of(runtime)?.startUp.unready()) ?? []),
    serveWith(keeperOf, DEPLOY_RELEASE, ({ orders }, ...call) => orders.deploy(...call)),
    serve(DEPLOY_WITH_COMMAND, (runtime: ActorRuntime, ...call) => keeperOf(runtime).orders.deployWithCommand(...call)),
    serveWith(keeperOf, RESTART_DEPLOYMENT, ({ orders }, ...call) => orders.restart(...call)),
    serve(EXEC_IN_DEPLOYMENT, async function* (runtime: ActorRuntime, ...call) {
      const { exec } = await import('./keeper/exec.ts')
      yield* exec(keeperOf(runtime).deployer, ...call)
    }),
    serve(COLLECT_GARBAGE, async () => await (await import('./preload/collect-garbage.ts')).collectGarbage()),
    serveWith(keeperOf, DEPLOYMENT_VARIABLES, ({ deployer }, _peer, name, id) => deployer.variables(name, id)),
    serveWith(keeperOf, UNDEPLOY, ({ orders }, ...call) => orders.undeploy(...call)),
    serveWith(keeperOf, CHECK_TRIAL, ({ trials }, _peer, ...call) => trials.check(...call)),
    serveWith(keeperOf, MERGE_PLANS, ({ gossip }, _peer, ...call) => gossip.merge(...call)),
    serveWith(keeperOf, SEND_PLANS, ({ gossip }, ...call) => gossip.send(...call)),
    serveWith(keeperOf, SEND_RELEASE, ({ transfers }, ...call) => transfers.send(...call)),
    serveWith(keeperOf, CATCH_UP, (keeper, _peer, ...call) => keeper.catchUp(...call)),
    serve(REPORT_PROXY, async (runtime: ActorRuntime, _peer, report) => {
      if (keepers.of(runtime) !== undefined) (await proxyReports.load(runtime)).add(report)
    }),
    serve(PROXY_REPORTS, (runtime: ActorRuntime) => proxyReports.of(runtime)?.list() ?? []),
    serve(SET_UP_DEPLOYED, async (runtime: ActorRuntime, peer, _label, groups, start) => {
      const { setUpDeployed } = await import('./actor/set-up-deployed.ts')
      return await setUpDeployed(runtime, peer, groups, start)
    }),
    serve(DEPLOYMENT_NAME, (runtime: ActorRuntime) => deployedDefaults(runtime.options.mesh)?.name ?? null),
    serve(TRIAL_WARNING, async (runtime: ActorRuntime, peer) => {
      const { trialWarning } = await import('./actor/describe-runs.ts')
      return trialWarning(runtime, peer)
    }),
    serve(OPEN_RUNS, async (runtime: ActorRuntime, peer, kind) => {
      const { describeOpenRuns } = await import('./actor/describe-runs.ts')
      return await describeOpenRuns(runtime, peer, kind)
    }),
  ],
  vitals: (runtime) => keepers.of(runtime)?.vitals(),
  whyNotServing: (runtime) => keepers.of(runtime)?.startUp.whyNotServing(),
  async start(_settings, actor) {
    if (acceptsCode(actor)) return HOST_HOOKS
    const hidden = process.env[HIDDEN_VARIABLE]
    if (hidden !== undefined) (await import('./process/hidden-variables.ts')).hideOwnVariables(hidden)
    const { parent, mesh } = actor.options
    const host = parent === undefined ? deployedDefaults(mesh)?.host : undefined
    return host && (await import('./actor/instance-root.ts')).instanceHooks(host)
  },
}

const HOST_HOOKS: FeatureHooks = {
  // Built-ins still wait, so no upload can evict a deployed version, and no list is incomplete.
  afterSync: async (runtime) => await (await keepers.load(runtime)).load(),
  afterJoin: (runtime) => keeperOf(runtime).start(),
}

function keeperOf(runtime: ActorRuntime): Keeper {
  const keeper = keepers.of(runtime)
  if (keeper !== undefined) return keeper
  throw new GreenroomError('CODE_REFUSED', `${runtime.self.name} takes no deployments: start it with --allow-code`)
}
