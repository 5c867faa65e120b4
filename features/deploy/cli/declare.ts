import { commandGroup, type Declaration, type OptionsOf } from '../../../cli/declare/declaration.ts'
import { readWords } from '../../../cli/input/read-option.ts'
import { readDuration } from '../../../cli/input/read-time.ts'

/** The subcommands that manage deployments. */
export const deployCommands = commandGroup('Ship and deploy code:', declare, {
  deploy: async () => (await import('./deploy.ts')).deploy,
  deployments: async () => (await import('./deployments.ts')).deployments,
  undeploy: async () => (await import('./undeploy.ts')).undeploy,
})

export type DeployOptions = OptionsOf<typeof declare>

function declare(declaration: Declaration) {
  const on = 'names of hosts, or conditions such as tag=eu; default the hosts that have the deployment'
  return {
    deploy: declaration
      .ofMesh('deploy', 'runs a module as a supervised actor on hosts with --allow-code, or replaces it host by host', [
        'greenroom deploy shop.ts --on alpha beta --group shops',
        'greenroom deploy web.ts --on tag=edge --main serve --stop-first',
        'greenroom deploy shop.ts',
        'greenroom deploy shop --rollback',
      ])
      .argument('[module]', "a file that calls expose(); with --rollback, the deployment's name")
      .option('--on <hosts...>', on)
      .option('--name <name>', "the name of the deployment and its actors; default the file's, without extension")
      .option('--group <groups>', 'groups that the actors join; default as before', readWords)
      .option('--no-group', 'joins no group any longer')
      .option('--main <function>', "an exposed function that runs as the actor's task; default as before")
      .option('--no-main', 'runs no task any longer')
      .option('--drain <time>', 'how long its calls may take when it stops; default as before, or 30s', readDuration)
      .option('--stop-first', 'stops the old version before the new one starts, as for a fixed port; default as before')
      .option('--no-stop-first', 'starts the new version first again')
      .option('--rollback', 'returns to the previous version, with its groups, --main and --drain'),
    deployments: declaration.ofMesh('deployments', 'lists the deployments, with the version and state on each host', [
      'greenroom deployments',
    ]),
    undeploy: declaration
      .ofMesh('undeploy', 'drains a deployment and removes it from its hosts', [
        'greenroom undeploy shop',
        'greenroom undeploy shop --on beta',
      ])
      .argument('<name>', "the deployment's name")
      .option('--on <hosts...>', on),
  }
}
