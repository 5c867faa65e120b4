import { Command } from 'commander'
// Importing index.ts would make --help load the library.
import { GREENROOM_VERSION } from '../node/system/version.ts'
import { declareControl } from './declare/control.ts'
import { type Act, Declaration } from './declare/declaration.ts'
import { declareGrants } from '../features/grants/cli/declare.ts'
import { declareMembership } from './declare/membership.ts'
import { declareInspect } from './declare/inspect.ts'
import { declareSetup } from './declare/setup.ts'
import { declareTopics } from './declare/topics.ts'
import { EXIT_CODES_HELP } from './exit-code.ts'
import { declareDebug } from '../features/debug/cli/declare.ts'
import { declareNng } from './declare/nng.ts'
import { currentIo } from './io.ts'

/**
 * Builds the command. Each subcommand's implementation is imported only when it runs.
 *
 * @param writeError prints usage errors; default to stderr
 */
export function greenroomCommand(
  act: Act,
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
  declareInspect(new Declaration(program, 'Inspect a mesh:', act))
  declareControl(new Declaration(program, 'Call and control actors:', act))
  declareNng(new Declaration(program, 'Call and control actors:', act))
  declareDebug(new Declaration(program, 'Debug actors:', act))
  declareTopics(new Declaration(program, 'Use topics:', act))
  declareMembership(new Declaration(program, 'Manage membership:', act))
  declareGrants(new Declaration(program, 'Manage rights:', act))
  declareSetup(new Declaration(program, 'Set up your shell:', act))
  return program
}
