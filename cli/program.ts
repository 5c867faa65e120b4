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
    .description('joins this machine to meshes of actors, looks into them, and acts in them')
    .version(GREENROOM_VERSION, '-V, --version', 'prints the version of greenroom')
    .exitOverride()
    .configureOutput({ writeErr: complain })
    .enablePositionalOptions()
    .showHelpAfterError("('greenroom help <command>' shows its arguments and examples)")
    .addHelpText('after', EXIT_CODES_HELP)
  declareLooking(new Declaration(program, 'Looking into a mesh:', act))
  declareActing(new Declaration(program, 'Acting in it:', act))
  declareJoining(new Declaration(program, 'This machine in a mesh:', act))
  declarePreparing(new Declaration(program, 'Your shell:', act))
  return program
}
