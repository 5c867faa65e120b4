// Every actor loads this file, so it imports only the types of the implementation.
import { GreenroomError } from '../../node/errors/errors.ts'
import type { ActorRuntime } from '../../nursery/runtime/actor-runtime.ts'
import type { Feature, FeatureHooks } from '../../nursery/runtime/feature.ts'
import { LazyState } from '../../nursery/runtime/runtime-state.ts'
import { serve, serveWith } from '../../rpc/functions/define-builtin.ts'
import { acceptsCode } from '../code/feature.ts'
import { DEPLOY, DEPLOY_RELEASE, DEPLOYMENT_VARIABLES, DEPLOYMENTS, SET_UP_DEPLOYED, UNDEPLOY } from './builtins.ts'
import { deployedDefaults, HIDDEN_VARIABLE } from './deployed-defaults.ts'
import type { Deployer } from './deployer.ts'

const deployers = new LazyState<Deployer>(async () => (await import('./deployer.ts')).Deployer)

/** Runs deployed files and folders under a root with `allowCode`. */
export const deploy: Feature = {
  builtins: [
    serve(DEPLOYMENTS, (runtime: ActorRuntime) => deployers.of(runtime)?.list() ?? []),
    serveWith(deployerOf, DEPLOY_RELEASE, (deployer, ...call) => deployer.deploy(...call)),
    serveWith(deployerOf, DEPLOY, async (deployer, ...call) => (await deployer.deploy(...call)).hasStarted),
    serveWith(deployerOf, DEPLOYMENT_VARIABLES, (deployer, _peer, name, id) => deployer.variables(name, id)),
    serveWith(deployerOf, UNDEPLOY, (deployer, ...call) => deployer.undeploy(...call)),
    serve(SET_UP_DEPLOYED, async (runtime: ActorRuntime, peer, _label, groups, start) => {
      const { setUpDeployed } = await import('./set-up-deployed.ts')
      return await setUpDeployed(runtime, peer, groups, start)
    }),
  ],
  async start(_settings, actor) {
    if (acceptsCode(actor)) return HOST_HOOKS
    const hidden = process.env[HIDDEN_VARIABLE]
    if (hidden !== undefined) (await import('./hidden-variables.ts')).hideOwnVariables(hidden)
    const { parent, mesh } = actor.options
    if (parent !== undefined || deployedDefaults(mesh) === undefined) return undefined
    return { attach: (await import('./leave-with-deployment.ts')).leaveWithDeployment }
  },
}

const HOST_HOOKS: FeatureHooks = {
  // Built-ins still wait, so no upload can evict a deployed version, and no list is incomplete.
  afterSync: async (runtime) => await (await deployers.load(runtime)).load(),
  afterJoin: (runtime) => deployerOf(runtime).startAll(),
}

function deployerOf(runtime: ActorRuntime): Deployer {
  const deployer = deployers.of(runtime)
  if (deployer !== undefined) return deployer
  throw new GreenroomError('CODE_REFUSED', `${runtime.self.name} takes no deployments: start it with --allow-code`)
}
