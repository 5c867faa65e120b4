import { existsSync } from 'node:fs'
import { Command, type CommandUnknownOpts } from 'commander'
import { chaosCommands } from './features/chaos/declare.ts'
import { debugCommands } from './features/debug/declare.ts'
import { deployCommands } from './deploy/declare.ts'
import { grantsCommands } from './features/grant-admin/declare.ts'
import { historyCommands } from './features/history/declare.ts'
import { runCommands } from './durable/runs/declare.ts'
import { storeCommands } from './durable/entities/declare.ts'
// Importing index.ts would make --help load the library.
import { GREENROOM_VERSION } from '../node/system/version.ts'
import { controlCommands } from './declare/control.ts'
import { SETTINGS_FOLDER } from './install/places.ts'
import type { CommandGroup } from './kit/subcommands/declaration.ts'
import { inspectCommands } from './declare/inspect.ts'
import { membershipCommands } from './declare/membership.ts'
import { nngCommands } from './declare/nng.ts'
import { setupCommands } from './declare/setup.ts'
import { topicCommands } from './declare/topics.ts'
import { EXIT_CODES_HELP } from './kit/command-error.ts'
import { currentIo } from './kit/io.ts'

/** The subcommands that a newcomer needs. They leave their groups, and come first under these headings. */
const FIRST: Readonly<Record<string, readonly string[]>> = {
  'Start a mesh and run code:': ['up', 'install', 'invite', 'join', 'run', 'deploy'],
  'See how it is doing:': ['watch', 'logs', 'doctor'],
}

/** Every subcommand, in the order of `--help`. Completion and docs/reference/cli.md follow from this list. */
const GROUPS: readonly CommandGroup[] = [
  deployCommands,
  inspectCommands,
  historyCommands,
  controlCommands,
  chaosCommands,
  nngCommands,
  runCommands,
  storeCommands,
  topicCommands,
  debugCommands,
  membershipCommands,
  grantsCommands,
  setupCommands,
]

/**
 * Builds the command.
 *
 * @param onEnd receives the exit code of the subcommand that ran, if it returns one
 * @param writeError prints usage errors; default to stderr
 */
export function greenroomCommand(
  onEnd: (code: number | void) => void = () => {},
  writeError = (text: string): void => void currentIo().stderr.write(text),
): Command {
  const program = new Command('greenroom')
    .description('runs, deploys, inspects and controls actors on a mesh of machines')
    .version(GREENROOM_VERSION, '-V, --version', 'prints the version of greenroom')
    .exitOverride()
    .configureOutput({ writeOut: (text) => void currentIo().stdout.write(text), writeErr: writeError })
    .enablePositionalOptions()
    .showHelpAfterError("('greenroom help <command>' shows its arguments and examples)")
    .addHelpText('after', EXIT_CODES_HELP)
  for (const addGroup of GROUPS) addGroup(program, { beforeAction: actAsInstalledHost, onEnd })
  arrangeHelp(program)
  return program
}

async function actAsInstalledHost(command: CommandUnknownOpts): Promise<void> {
  if (!mayActAsHost()) return
  const { actAsHost } = await import('./install/as-host.ts')
  await actAsHost(command)
}

/** A user who has chosen a state directory keeps it. A test that passes its own `Io` keeps its process. */
function mayActAsHost(): boolean {
  const isLinux = process.platform === 'linux'
  return isLinux && currentIo() === process && !process.env['XDG_STATE_HOME'] && existsSync(SETTINGS_FOLDER)
}

function arrangeHelp(program: Command): void {
  // commander lists subcommands in the order of this array, and has no method that moves one.
  const commands = program.commands as CommandUnknownOpts[]
  const first = Object.entries(FIRST).flatMap(([heading, names]) =>
    names.map((name) => commands.find((one) => one.name() === name)!.helpGroup(heading)),
  )
  const others = commands.filter((one) => !first.includes(one))
  commands.splice(0, commands.length, ...first, ...others)
  program.commandsGroup(commands.at(-1)!.helpGroup())
  program.helpCommand('help [command]', "shows a subcommand's arguments, options and examples")
  // With the arguments, the descriptions would not fit into 80 columns.
  program.configureHelp({ subcommandTerm: (command) => command.name() })
}
