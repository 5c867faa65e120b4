import { Option } from 'commander'
import { readCount, readWords } from '../../kit/input/read-option.ts'
import { readDuration } from '../../kit/input/read-time.ts'
import {
  commandGroup,
  type Declaration,
  type OptionsOf,
  subcommand,
  withJson,
  withMeshOptions,
} from '../../kit/subcommands/declaration.ts'
import { STARTED_STATUSES } from '../../../durable/kind/run-state.ts'

const STORE = [
  '--store <url>',
  "read for a workflow that no actor serves; default GREENROOM_STORE, else the mesh's file",
] as const

/** The subcommands that show and steer the runs of workflows. */
export const runCommands = commandGroup('Manage runs and stored entities:', declare, {
  list: async () => (await import('./list.ts')).listRuns,
  show: async () => (await import('./show.ts')).showRun,
  signal: async () => (await import('./steer.ts')).signal,
  cancel: async () => (await import('./steer.ts')).cancel,
  retry: async () => (await import('./steer.ts')).retry,
  kill: async () => (await import('./steer.ts')).kill,
  pause: async () => (await import('./pause.ts')).pause,
  resume: async () => (await import('./pause.ts')).resume,
  check: async () => (await import('./check.ts')).checkRuns,
})

export type RunsOptions = OptionsOf<typeof declare>

function declare(declaration: Declaration) {
  const runs = declaration.plain(
    'runs',
    'lists, shows, signals, cancels, retries, kills and pauses the runs of workflows',
    ['greenroom runs --mesh shop', 'greenroom runs --status stuck', 'greenroom runs show order 17'],
  )
  const sub = (name: string, description: string, ...examples: string[]) =>
    withMeshOptions(withJson(subcommand(runs, name, description, examples, { isDefault: name === 'list' })))
  const ofRun = (name: string, description: string, ...examples: string[]) =>
    sub(name, description, ...examples)
      .argument('<workflow>', 'the name given to workflow()')
      .argument('<key>', 'the text as typed, or a JSON string in double quotes')
  const ofRuns = (name: string, description: string, ...examples: string[]) =>
    sub(name, description, ...examples)
      .argument('<workflow>', 'the name given to workflow()')
      .argument('[key]', 'the text as typed, or a JSON string in double quotes')
      .option('-s, --status <statuses>', 'in place of a key: all runs with one of these statuses', readWords)
      .option(
        '--prefix <text>',
        `in place of a key: the ${name === 'retry' ? 'failed' : 'open'} runs whose keys begin with this`,
      )
      .option(
        '--dry-run',
        name === 'retry'
          ? 'only says which runs would be refused or warned of, and why'
          : 'only says how many runs match',
      )
  const ofTenant = (name: string, description: string) =>
    sub(name, description, `greenroom runs ${name} encode`, `greenroom runs ${name} encode acme`)
      .argument('<workflow>', 'the name given to workflow()')
      .argument('[tenant]', 'a result of limits.by, as typed or as a JSON string in double quotes; default all')
  return {
    list: sub(
      'list',
      "counts the runs of each workflow by status, and shows its oldest queued run's age and its pauses; with a workflow or a filter, lists the newest runs",
      'greenroom runs list',
      'greenroom runs list order --status failed --json',
    )
      .argument('[workflow]', 'the name given to workflow(); default all')
      .addOption(new Option('-s, --status <status>', 'only runs with this status').choices(STARTED_STATUSES))
      .option('--prefix <text>', 'only keys that begin with this')
      .option('-n, --limit <number>', 'maximum number of rows', readCount, 100)
      .option(...STORE),
    show: ofRun(
      'show',
      'prints a run as a tree, with its steps, children, times and errors',
      'greenroom runs show order 17',
      'greenroom runs show order 17 --values',
    )
      .option('--values', 'also prints arguments, results and signals, without secrets')
      .option('--all', 'also prints the steps of children that are done, as --json does')
      .option(...STORE),
    signal: ofRun('signal', 'sends a signal to a run', `greenroom runs signal order 17 approval '{"by":"ada"}'`)
      .argument('<name>', 'the name given to flow.receive')
      .argument('[value]', 'JSON; - reads standard input'),
    cancel: ofRuns(
      'cancel',
      'cancels runs and their children, which then clean up',
      'greenroom runs cancel order 17',
      'greenroom runs cancel encode --status queued --prefix acme/',
    ),
    retry: ofRuns(
      'retry',
      'lets failed runs go on after a fix, or tries a stuck run or a failing step now',
      'greenroom runs retry order 17',
      'greenroom runs retry order 17 --from charge',
      'greenroom runs retry order --status failed',
    )
      .option(
        '--from <operation>',
        'goes back to NAME, NAME#2, NURSERY/CHILD or NURSERY/CHILD/NAME; finished work from there runs again, with new idempotency keys',
      )
      .option(
        '--ignore-clean-up',
        'goes on although steps have run in a catch or finally, also in children; only if those undo nothing and may run twice',
      )
      .option('--restart-children', 'lets all children that have cleaned up begin again, with new idempotency keys')
      .addOption(
        new Option(
          '--from-start',
          'runs all of an ended run again, with its arguments and new idempotency keys',
        ).conflicts(['from', 'dryRun']),
      ),
    kill: ofRun('kill', 'ends a run and its children at once, without their clean-up', 'greenroom runs kill order 17'),
    pause: ofTenant('pause', 'lets the running steps of a workflow or tenant finish, and begins no others'),
    resume: ofTenant('resume', "ends a tenant's pause, or all pauses of a workflow"),
    check: sub(
      'check',
      'replays open runs with the code of a file, and fails if they do not fit; it only reads the store, and runs no step',
      'greenroom runs check src/workflows.ts --mesh shop',
      'greenroom runs check dist/main.js --store sqlite:shop.db --except encode',
    )
      .argument(
        '<file>',
        'a module that declares or imports the workflows; it runs until run(), joinMesh() or listen()',
      )
      .option(
        '--store <url>',
        "sqlite:PATH, or postgres://… without a password; default GREENROOM_STORE, else the mesh's file",
      )
      .option('--except <workflows>', 'workflows to leave out, such as those that another program serves', readWords)
      .option('--timeout <time>', 'for loading the file and replaying; default 60s', readDuration),
  }
}
