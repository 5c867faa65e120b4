// Every actor loads this file, so it imports only the types of the implementation.
import { GreenroomError } from '../../node/errors/errors.ts'
import type { ActorRuntime } from '../../nursery/runtime/actor-runtime.ts'
import type { Feature } from '../../nursery/runtime/feature.ts'
import { LazyState } from '../../nursery/runtime/runtime-state.ts'
import { serve, serveWith } from '../../rpc/functions/define-builtin.ts'
import { acceptsCode } from '../code/feature.ts'
import { DEPLOY, DEPLOYMENTS, SET_UP_DEPLOYED, UNDEPLOY } from './builtins.ts'
import type { Deployer } from './deployer.ts'

const deployers = new LazyState<Deployer>(async () => (await import('./deployer.ts')).Deployer)

/** Runs deployed actors under a root with `allowCode`. */
export const deploy: Feature = {
  builtins: [
    serve(DEPLOYMENTS, (runtime: ActorRuntime) => deployers.of(runtime)?.list() ?? []),
    serveWith(deployerOf, DEPLOY, (deployer, ...call) => deployer.deploy(...call)),
    serveWith(deployerOf, UNDEPLOY, (deployer, ...call) => deployer.undeploy(...call)),
    serve(SET_UP_DEPLOYED, async (runtime: ActorRuntime, peer, _label, groups, main) => {
      const { setUpDeployed } = await import('./set-up-deployed.ts')
      return await setUpDeployed(runtime, peer, groups, main)
    }),
  ],
  start: (_settings, actor) =>
    acceptsCode(actor) && {
      // Built-ins still wait, so no upload can evict a deployed version, and no list is incomplete.
      afterSync: async (runtime) => await (await deployers.load(runtime)).load(),
      afterJoin: (runtime) => deployerOf(runtime).startAll(),
    },
}

function deployerOf(runtime: ActorRuntime): Deployer {
  const deployer = deployers.of(runtime)
  if (deployer !== undefined) return deployer
  throw new GreenroomError('CODE_REFUSED', `${runtime.self.name} takes no deployments: start it with --allow-code`)
}
