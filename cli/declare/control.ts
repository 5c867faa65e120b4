import { Argument, Option } from 'commander'
import { LEVELS } from '../kit/input/choices.ts'
import { readCount, readEntry } from '../kit/input/read-option.ts'
import { readTimeout } from '../kit/input/read-time.ts'
import { commandGroup, type Declaration, type OptionsOf, STORE, WHERE } from '../kit/subcommands/declaration.ts'

/** The subcommands that call and control actors. */
export const controlCommands = commandGroup('Call and control actors:', declare, {
  call: async () => (await import('../commands/call.ts')).call,
  stream: async () => (await import('../commands/call.ts')).stream,
  run: async () => (await import('../commands/run.ts')).runProgram,
  cancel: async () => (await import('../commands/end.ts')).cancel,
  drain: async () => (await import('../commands/end.ts')).drain,
  kill: async () => (await import('../commands/end.ts')).kill,
  level: async () => (await import('../commands/logs.ts')).setLevel,
  bench: async () => (await import('../commands/bench.ts')).bench,
})

export type ControlOptions = OptionsOf<typeof declare>

const DRY_RUN = ['--dry-run', 'lists the chosen actors and changes nothing'] as const

function declare(declaration: Declaration) {
  const calling = (name: string, description: string, examples: readonly string[]) =>
    declaration
      .ofMesh(name, description, examples)
      .argument('<actor>', 'actor name, id or id suffix')
      .argument('<function>', "namespace#name, as listed by 'greenroom describe'")
      .argument('[json...]', "arguments, each as JSON, but an entity's key as text; - reads one from standard input")
      .option('--timeout <time>', 'time limit, such as 500ms or 5s; default none', readTimeout)
      .option('--meta <key=value>', "sets a string in call.meta, for the actor's interceptors; repeatable", readEntry)
      .option('--stack', 'prints the remote stack trace of an error, if the actor sends it')
  const stopping = (name: string, description: string, examples: readonly string[]) =>
    declaration
      .ofMesh(name, description, examples)
      .argument('[actor...]', 'actor names, ids or id suffixes')
      .option(...WHERE)
      .option(...DRY_RUN)
      .option('-r, --reason <words>', 'reason, sent to the actor and recorded in the mesh events')
  const ending = (name: string, description: string, examples: readonly string[]) =>
    stopping(name, description, examples).option(
      '--timeout <time>',
      'how long to wait for an actor to exit; default 15s',
      readTimeout,
    )
  return {
    call: calling('call', "calls an actor's function and prints the result", [
      'greenroom call gretchen film#hi',
      "greenroom call bank 'account#$read' ada",
      `greenroom call adder sums#add 1 2 --json`,
      `greenroom call printer paper#print '"hello"' '{"copies": 2}'`,
      'greenroom call bank account#deposit ada 5',
      'greenroom call billing billing#charge 10 --meta tenant=acme',
    ]),
    stream: calling('stream', 'calls a streaming function and prints one item per line; Ctrl-C cancels it', [
      'greenroom stream ticker market#prices',
      'greenroom stream counter numbers#count 100 --json --first 10',
      "greenroom stream bank 'account#$watch' ada",
    ]).option('-n, --first <number>', 'stops after this many items', readCount),
    run: declaration
      .ofMesh('run', 'runs a program in the mesh and exits with its exit code', [
        'greenroom run worker.ts',
        'greenroom run --mesh studio worker.ts --verbose',
        'greenroom run --ship --mesh studio main.ts',
      ])
      .argument('<file>', 'a program that calls run() or joinMesh(); it need not name the mesh')
      .argument('[args...]', "passed to the program unchanged; put greenroom's options before the file")
      .option('--ship', "sends the program's source and packages to the hosts of its actors and pools")
      .option(...STORE)
      .option('--debug', "opens a prompt here at the errors and breakpoints of the program's actors")
      .addOption(
        new Option(
          '--stale-code <policy>',
          "what to do with a host whose code differs from the program's; default refuse",
        ).choices(['warn', 'refuse', 'allow']),
      )
      .passThroughOptions(),
    cancel: ending('cancel', 'stops an actor gracefully: cancels its tasks and descendants, and lets them clean up', [
      'greenroom cancel worker-3',
      "greenroom cancel GBRWcoNn --reason 'a new version is out'",
    ]),
    drain: stopping('drain', 'stops an actor after it has left its groups and finished its calls in flight', [
      'greenroom drain shop-2',
      "greenroom drain berlin --within 2m --reason 'kernel update'",
      'greenroom drain --rolling --where group=shop',
    ])
      .option('--rolling', 'drains one by one, and waits for each successor; a name means all actors that have it')
      .option('--wait <time>', 'with --rolling: how long to wait for a successor; default 1m', readTimeout)
      .option('--within <time>', "how long the calls may take; default the actor's drainMs, or 30s", readTimeout)
      .option(
        '--timeout <time>',
        'how long to wait for each drain, which goes on afterwards; default 10m',
        readTimeout,
      ),
    kill: ending('kill', 'kills an actor with SIGKILL; its parent restarts it or fails, as after a crash', [
      'greenroom kill worker-3',
      'greenroom kill --where version=1.2.0 --dry-run',
    ]),
    level: declaration
      .ofMesh('level', 'sets the log level of all actors, or of the given actors and their descendants', [
        'greenroom level debug gretchen --for 5m',
        'greenroom level warn',
      ])
      .addArgument(new Argument('<level>', 'lowest level to log').choices(LEVELS))
      .argument('[actor...]', 'actor names, ids or id suffixes; default all')
      .option(...WHERE)
      .option(...DRY_RUN)
      .option('--for <time>', 'restores the previous level after this time, at most 1d', readTimeout),
    bench: declaration
      .ofMesh('bench', 'benchmarks calls and streams between two resident roots, or from here to one', [
        'greenroom bench',
        'greenroom bench berlin paris --for 5s --json',
      ])
      .argument('[peer...]', "source and target, both started by 'greenroom up'; a single one is measured from here")
      .option('--for <time>', 'duration of each of the four measurements, at most 30s; default 1s', readTimeout),
  }
}
