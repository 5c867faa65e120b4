import { Command } from 'commander'
// not by way of index.ts: help would load the library
import { GREENROOM_VERSION } from '../node/system/version.ts'
import { declareActing } from './declare/acting.ts'
import { type Act, Declaration } from './declare/declaration.ts'
import { declareJoining } from './declare/joining.ts'
import { declareLooking } from './declare/looking.ts'
import { declarePreparing } from './declare/preparing.ts'
import { EXIT_CODES_HELP } from './exit-code.ts'

/**
 * The command with all that it can do; nothing of that is imported before it is asked for.
 *
 * @param complain writes what is wrong with a command line, for people; default on the standard error
 */
export function greenroomCommand(
  act: Act,
  complain = (text: string): void => void process.stderr.write(text),
): Command {
  const program = new Command('greenroom')
    .description('joins, inspects and controls meshes of actors')
    .version(GREENROOM_VERSION, '-V, --version', 'prints the version of greenroom')
    .exitOverride()
    .configureOutput({ writeErr: complain })
    .enablePositionalOptions()
    .showHelpAfterError("('greenroom help <command>' shows its arguments and examples)")
    .addHelpText('after', EXIT_CODES_HELP)
  declareLooking(new Declaration(program, 'Inspect a mesh:', act))
  declareActing(new Declaration(program, 'Call and control actors:', act))
  declareJoining(new Declaration(program, 'Manage membership:', act))
  declarePreparing(new Declaration(program, 'Set up your shell:', act))
  return program
}
