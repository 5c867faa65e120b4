import { Command } from 'commander'
import { chaosCommands } from '../features/chaos/cli/declare.ts'
import { codeCommands } from '../features/code/cli/declare.ts'
import { debugCommands } from '../features/debug/cli/declare.ts'
import { deployCommands } from '../features/deploy/cli/declare.ts'
import { grantsCommands } from '../features/grant-admin/cli/declare.ts'
import { historyCommands } from '../features/history/cli/declare.ts'
import { storeCommands } from '../patterns/entity/store/cli/declare.ts'
// Importing index.ts would make --help load the library.
import { GREENROOM_VERSION } from '../node/system/version.ts'
import { controlCommands } from './declare/control.ts'
import type { CommandGroup } from './declare/declaration.ts'
import { inspectCommands } from './declare/inspect.ts'
import { membershipCommands } from './declare/membership.ts'
import { nngCommands } from './declare/nng.ts'
import { setupCommands } from './declare/setup.ts'
import { topicCommands } from './declare/topics.ts'
import { EXIT_CODES_HELP } from './command-error.ts'
import { currentIo } from './io.ts'

/** Every subcommand, in the order of `--help`. Completion and docs/reference/cli.md follow from this list. */
const GROUPS: readonly CommandGroup[] = [
  inspectCommands,
  historyCommands,
  controlCommands,
  chaosCommands,
  nngCommands,
  codeCommands,
  deployCommands,
  debugCommands,
  topicCommands,
  storeCommands,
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
    .description('joins, inspects and controls meshes of actors')
    .version(GREENROOM_VERSION, '-V, --version', 'prints the version of greenroom')
    .exitOverride()
    .configureOutput({ writeOut: (text) => void currentIo().stdout.write(text), writeErr: writeError })
    .enablePositionalOptions()
    .showHelpAfterError("('greenroom help <command>' shows its arguments and examples)")
    .addHelpText('after', EXIT_CODES_HELP)
  for (const addGroup of GROUPS) addGroup(program, onEnd)
  return program
}
