import { Option } from 'commander'
import { EVENT_TYPES, LEVELS, TOP_ORDERS } from '../kit/input/choices.ts'
import { readConditions, readCount, readPort, readRecent } from '../kit/input/read-option.ts'
import { readDuration, readTimeout } from '../kit/input/read-time.ts'
import { commandGroup, type Declaration, type OptionsOf, TIMEOUT, WHERE } from '../kit/subcommands/declaration.ts'

/** The subcommands that inspect a mesh. */
export const inspectCommands = commandGroup('Inspect a mesh:', declare, {
  members: async () => (await import('../commands/members.ts')).members,
  actors: async () => (await import('../commands/actors.ts')).actors,
  tree: async () => (await import('../commands/tree.ts')).tree,
  top: async () => (await import('../commands/top.ts')).top,
  logs: async () => (await import('../commands/logs.ts')).logs,
  events: async () => (await import('../commands/events.ts')).events,
  watch: async () => (await import('../commands/watch.ts')).watch,
  demo: async () => (await import('../commands/demo.ts')).demo,
  arbiter: async () => (await import('../commands/arbiter.ts')).arbiter,
  describe: async () => (await import('../commands/describe.ts')).describe,
  ping: async () => (await import('../commands/ping.ts')).ping,
  health: async () => (await import('../commands/health.ts')).health,
  doctor: async () => (await import('../commands/doctor.ts')).doctor,
})

export type InspectOptions = OptionsOf<typeof declare>

function declare(declaration: Declaration) {
  const look = declaration.ofMesh.bind(declaration)
  return {
    members: look('members', 'lists the roots of a mesh and their health; * marks the arbiter', [
      'greenroom members',
      'greenroom members --json | jq -r \'.[] | select(.health != "up") | .name\'',
    ]).option(...TIMEOUT),
    actors: look('actors', 'lists the live actors as a tree; * marks the arbiter', [
      'greenroom actors',
      'greenroom actors --mesh studio --where tag=gpu,version=1.2.0',
      "greenroom actors --where 'name=worker-*' --json",
    ]).option(
      '-w, --where <conditions>',
      'filters, all of which must match: tag=, group=, module=, version=, name= (* is a wildcard), root=, status=',
      readConditions,
    ),
    tree: look('tree', 'shows supervision trees, with running and waiting calls, restart counts and the last failure', [
      'greenroom tree',
      'greenroom tree theatre --json',
    ])
      .argument('[actor]', 'actor to start from; a name means all actors that have it; default every root')
      .option(...TIMEOUT),
    top: look('top', 'lists the busiest actors: calls, failures, latency, bytes, CPU, memory, event loop', [
      'greenroom top',
      'greenroom top --sort cpu --limit 5 --follow',
      "greenroom top --json | jq '.[0].name'",
    ])
      .addOption(new Option('-s, --sort <order>', 'metric to sort by').choices(TOP_ORDERS).default('calls'))
      .option('-n, --limit <number>', 'number of actors to show; default 20', readCount)
      .option('-i, --interval <time>', 'sampling interval; default 1s', readTimeout)
      .option('-f, --follow', 'refreshes until Ctrl-C')
      .option(...TIMEOUT),
    logs: look('logs', 'prints the logs of all actors, or of the given actors', [
      'greenroom logs',
      'greenroom logs gretchen --follow --level debug',
      'greenroom logs shop --where root=berlin',
      'greenroom logs shop --raw --follow | pino-pretty',
      'greenroom logs --json --recent 1000 | jq \'select(.level == "error")\'',
    ])
      .argument('[actor...]', 'actor names, ids or id suffixes; a name also matches actors that start later')
      .option(...WHERE)
      .option('-f, --follow', 'keeps printing new lines until Ctrl-C')
      .addOption(
        new Option(
          '-l, --level <level>',
          "lowest level to show; 'greenroom level' sets which levels actors log",
        ).choices(LEVELS),
      )
      .option('-n, --recent <number>', 'number of past lines, at most 1000; default 100', readRecent)
      .addOption(
        new Option('--raw', "prints the program's lines as it wrote them, and all others on stderr").conflicts('json'),
      )
      .option(...TIMEOUT),
    events: look(
      'events',
      'prints mesh events and their causes: joins, deaths, elections, restarts, operator actions',
      [
        'greenroom events',
        'greenroom events --follow',
        'greenroom events theatre --follow --type restarting ended --json',
      ],
    )
      .argument('[actor...]', 'actor names, ids or id suffixes; default all')
      .option('-f, --follow', 'keeps printing new events until Ctrl-C')
      .option('-n, --recent <number>', 'number of past events, at most 1000; default 50', readRecent)
      .addOption(new Option('-t, --type <type...>', 'event types to show').choices(EVENT_TYPES))
      .option(...TIMEOUT),
    watch: declaration
      .screenOf('watch', 'shows a live, interactive dashboard of the mesh', [
        'greenroom watch --demo',
        'greenroom watch --web --act',
        'greenroom watch --mesh studio --interval 5s',
      ])
      .option('-i, --interval <time>', 'refresh interval, at least 250ms; default 1s', readTimeout)
      .option('--web [address]', 'serves it to a browser, on a loopback port such as :7070; default any free port')
      .option('--act', 'with --web: lets the page stop actors, set log levels, steer runs, and retry or drop timers')
      .option('--demo', "shows the shop of 'greenroom demo --local'"),
    demo: declaration
      .screenOf('demo', "runs a demo shop on the mesh's hosts, or else on this machine, and opens the dashboard", [
        'greenroom demo',
        'greenroom demo --mesh studio --no-open --web :7070',
      ])
      .addOption(
        new Option('--local', 'runs it on this machine, even if there are hosts').conflicts(['mesh', 'context']),
      )
      .option('--web <address>', "the dashboard's loopback port, such as :7070; default any free port")
      .option('--no-open', "only prints the dashboard's address; by default BROWSER or the system's browser opens it"),
    arbiter: look('arbiter', 'shows the arbiter of a mesh, its electors, and which of them are missing', [
      'greenroom arbiter --json',
      'greenroom arbiter --reset --yes',
    ])
      .option('--reset', 'makes one machine the only elector, when most electors are gone for good')
      .option('-y, --yes', 'confirms that the missing machines are off; without it, --reset only names them')
      .option('--timeout <time>', 'how long to wait for replies, and for the new arbiter; default 1m', readTimeout),
    describe: look('describe', "shows an actor's functions, call counts, latency and latest errors", [
      'greenroom describe gretchen',
      'greenroom describe GBRWcoNn --json',
    ])
      .argument('<actor>', 'actor name, id or id suffix; a name means all actors that have it')
      .option(...TIMEOUT),
    ping: look('ping', 'measures round-trip times to actors, by default the roots', [
      'greenroom ping',
      'greenroom ping donny gretchen',
      'greenroom ping gretchen --count 100 --interval 10ms --json',
    ])
      .argument('[actor...]', 'actor names, ids or id suffixes; a name means all actors that have it')
      .option('-n, --count <number>', 'number of pings per actor; default 5', readCount)
      .option('-i, --interval <time>', 'pause between a reply and the next ping; default 200ms', readTimeout)
      .option(...TIMEOUT),
    health: look(
      'health',
      "exits with 0 if this machine's resident root answers and has started its deployments or, without one, all its programs of the mesh answer, and no actor here lacks a store that other replicas have",
      ['greenroom health', 'greenroom health --mesh studio --timeout 2s --no-wait'],
    )
      .option(...TIMEOUT)
      .option(
        '--wait <time>',
        'how long to wait for the deployments of a root that has just started; default 2m',
        readDuration,
      )
      .option('--no-wait', 'only warns of deployments that do not serve yet, as for a liveness probe'),
    doctor: look('doctor', 'checks this machine and the mesh for problems, and suggests fixes', [
      'greenroom doctor',
      'greenroom doctor --verbose --port 4001',
      'greenroom doctor --json | jq \'.findings[] | select(.severity == "problem")\'',
    ])
      .option('-v, --verbose', 'also shows the checks that passed')
      .option('--strict', 'treats warnings as failures')
      .option('--port <number>', 'checks that a resident root could listen on this port', readPort)
      .option(...TIMEOUT),
  }
}
