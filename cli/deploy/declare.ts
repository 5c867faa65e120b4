import { InvalidArgumentError } from 'commander'
import { commandGroup, type Declaration, type OptionsOf } from '../kit/subcommands/declaration.ts'
import { readCount, readPort, readWords } from '../kit/input/read-option.ts'
import { readDuration } from '../kit/input/read-time.ts'
import { unquote } from '../../node/input/unquote.ts'

/** The subcommands that manage deployments. */
export const deployCommands = commandGroup('Manage deployments:', declare, {
  deploy: async () => (await import('./deploy.ts')).deploy,
  deployments: async () => (await import('./deployments.ts')).deployments,
  releases: async () => (await import('./releases.ts')).releases,
  restart: async () => (await import('./restart.ts')).restart,
  exec: async () => (await import('./exec.ts')).exec,
  proxy: async () => (await import('./proxy.ts')).proxy,
  undeploy: async () => (await import('./undeploy.ts')).undeploy,
})

export type DeployOptions = OptionsOf<typeof declare>

function declare(declaration: Declaration) {
  const on = 'names of hosts, or conditions such as tag=eu; default the hosts that have the deployment'
  return {
    deploy: declaration
      .ofMesh('deploy', 'runs a project or a module on hosts with --allow-code, or replaces it host by host', [
        'greenroom deploy . --on alpha beta --port 3000 --health /healthz',
        'greenroom deploy . --on tag=web --keep all --port 3000 --domain shop.example.com',
        'greenroom deploy . --dry-run',
        'greenroom deploy . --on tag=web --keep all --trial 1m',
        'greenroom deploy . --instances 2 --env-file prod.env --persist uploads',
        "greenroom deploy . --release-command 'npx knex migrate:latest' --assets dist/assets",
        'greenroom deploy shop.ts --on alpha beta --group shops',
        'greenroom deploy web.ts --on tag=edge --main serve --port 8080',
        'greenroom deploy shop --rollback',
        'greenroom deploy shop --rollback --to 12',
      ])
      .argument('[source]', "a project's folder, or a file that calls expose(); with --rollback, the deployment's name")
      .option('--on <hosts...>', on)
      .option(
        '--keep <all|count>',
        'hosts that match --on keep it running, later ones too; default as before',
        readKeep,
      )
      .option('--no-keep', 'stays on the hosts that have it now')
      .option('--trial <time>', 'how long it must run without a fault; default as before, or 10s', readDuration)
      .option('--revert', 'returns to the last good release if the trial fails; default as before, or on for a folder')
      .option('--no-revert', 'leaves a failed release on the hosts that have it')
      .option('--name <name>', "the name of the deployment and its actors; default the package's or the file's")
      .option('--dry-run', 'lists what would be sent and what stays behind, or what a rollback would return to')
      .option('--command <script>', "runs in place of a folder's start script; default as before")
      .option('--no-command', 'runs the start script again')
      .option(
        '--release-command <script>',
        'runs once in each deploy that changes the release, on one host, before any instance changes; default as before',
      )
      .option('--no-release-command', 'runs no such command any longer')
      .option(
        '--assets <folders>',
        'public folders that also hold the files of the kept releases, for open pages; default as before',
        (text, before?: string[]) => readWords(text, before || []),
      )
      .option('--no-assets', 'keeps no such files, and does not warn of that')
      .option('--port <port>', 'sets PORT, and keeps that port open through rollouts; default as before', readPort)
      .option('--no-port', 'has no port any longer')
      .option(
        '--domain <names>',
        "domains that 'greenroom proxy' serves over HTTPS from --port; default as before",
        (text, before?: string[]) => readWords(text, before || []),
      )
      .option('--no-domain', 'has no domain any longer')
      .option(
        '--health <path>',
        'must answer 2xx, before an instance gets requests and afterwards; a whole URL also sets Host; default as before',
      )
      .option('--no-health', 'checks no path any longer')
      .option('--instances <count>', 'processes on each host; default as before, or 1', readCount)
      .option('--env-file <file>', 'replaces all its variables by those of a .env file', collect)
      .option('--env <NAME=value>', 'sets one variable; NAME alone takes the value from this shell', collect)
      .option('--no-env', 'removes all its variables')
      .option(
        '--persist <paths>',
        'folders of the project that outlast a version, besides those of earlier deploys',
        (text, before?: string[]) => readWords(text, before || []),
      )
      .option('--no-persist', 'keeps no folder any longer')
      .option(
        '--discard <paths>',
        'folders whose written files are deleted with their version, besides those of earlier deploys; . for all',
        (text, before?: string[]) => readWords(text, before || []),
      )
      .option('--no-discard', 'discards no folder any longer')
      .option('--memory <size>', 'replaces an instance that uses more, such as 512M; default as before, or no limit')
      .option('--no-memory', 'has no memory limit any longer')
      .option('--start-timeout <time>', 'how long it may take to be ready; default as before, or 60s', readDuration)
      .option('--group <groups>', 'groups that the actors join; default as before', readWords)
      .option('--no-group', 'joins no group any longer')
      .option('--main <function>', "an exposed function that runs as the actor's task; default as before")
      .option('--no-main', 'runs no task any longer')
      .option(
        '--drain <time>',
        'time for requests, calls and other work when this version stops; the version that it replaces keeps its own; default as before, or 30s',
        readDuration,
      )
      .option(
        '--stop-first',
        'stops the old version before the new one starts, as for a locked file; default as before',
      )
      .option('--no-stop-first', 'starts the new version first again')
      .option(
        '--ignore-runs',
        'goes ahead even if open runs do not fit the release, or its fields fail on stored states; not remembered',
      )
      .option('--rollback', 'returns to the last good release, with its settings')
      .option('--keep-env', 'with --rollback: keeps the current variables, such as a secret that was replaced')
      .option('--restore-env', 'with --rollback: returns to the variables of that release too')
      .option('--to <release>', "with --rollback: a number or version that 'greenroom releases' lists"),
    deployments: declaration.ofMesh('deployments', 'lists the deployments, with the version and state on each host', [
      'greenroom deployments',
    ]),
    releases: declaration
      .ofMesh('releases', 'lists the kept releases, with who deployed them and how they fared', [
        'greenroom releases shop',
      ])
      .argument('[name]', "the deployment's name; default all"),
    restart: declaration
      .ofMesh('restart', 'replaces the instances of a deployment as a rollout does, with the same release', [
        'greenroom restart shop',
        'greenroom restart shop --on beta --trial 0',
      ])
      .argument('<name>', "the deployment's name")
      .option('--on <hosts...>', on)
      .option('--trial <time>', 'how long it must run without a fault; default as in its deploys', readDuration),
    exec: declaration
      .ofMesh('exec', "runs a command in a deployment's current release, with its variables", [
        'greenroom exec shop -- node scripts/make-admin.js ada',
        'greenroom exec shop -- node',
        "greenroom exec shop --on tag=web -- 'du -sh uploads/*'",
      ])
      .argument('<name>', "the deployment's name")
      .argument('<command...>', 'after --: a program and its arguments, or one word that is a script for sh')
      .option('--on <hosts...>', 'names of hosts, or conditions such as tag=eu; default one host that runs it')
      .showHelpAfterError(
        '(the order is name, options, -- and command, as in: greenroom exec shop --on beta -- node -v)',
      ),
    proxy: declaration
      .ofMesh('proxy', 'prints a Caddyfile for the deployments with a --domain, or keeps a local Caddy up to date', [
        'greenroom proxy',
        'greenroom proxy --follow',
        'greenroom proxy --follow --file /srv/caddy/shop.caddy --caddyfile /srv/caddy/Caddyfile',
      ])
      .option('-f, --follow', 'keeps running, and gives Caddy each change')
      .option('--file <path>', "with --follow: the file that it keeps the sites in; default one in the mesh's folder")
      .option(
        '--caddyfile <path>',
        'with --follow: your own Caddyfile, if it imports --file; default /etc/caddy/Caddyfile',
      )
      .option(
        '--admin <address>',
        "with --follow: Caddy's admin endpoint, as host:port or unix//PATH; default localhost:2019",
      ),
    undeploy: declaration
      .ofMesh('undeploy', 'drains a deployment and removes it from its hosts', [
        'greenroom undeploy shop',
        'greenroom undeploy shop --on beta',
      ])
      .argument('<name>', "the deployment's name")
      .option('--on <hosts...>', on),
  }
}

function readKeep(text: string): number | 'all' {
  if (unquote(text).toLowerCase() === 'all') return 'all'
  if (/[1-9]/.test(text)) return readCount(text)
  throw new InvalidArgumentError("give 'all', or a number of hosts from 1")
}

/** It never throws, because the parser's error would quote a secret. */
function collect(text: string, before?: string[]): string[] {
  return [...(before || []), text]
}
