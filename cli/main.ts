import { Console } from 'node:console'
import { CommanderError } from 'commander'
import { withPriority } from '../node/actor/journal.ts'
import { CommandError, describeFailure, EXIT, exitCodeOf, reportOf } from './kit/command-error.ts'
import { type Io, withIo } from './kit/io.ts'
import { allWritten, watchReader } from './kit/output/output.ts'
import { greenroomCommand } from './program.ts'

/** Runs the command with the arguments after its name. Returns the exit code. */
export async function main(args: readonly string[], io: Io): Promise<number> {
  return await withIo(io, async () => await runCommand(args, io))
}

async function runCommand(args: readonly string[], io: Io): Promise<number> {
  // The reader of stdout may exit at any time, as `head` does.
  watchReader()
  if (args[0] === 'complete' && args[1] === '--') return await answerShell(args.slice(2), io)
  let code: number = EXIT.done
  const json = wantsJson(args)
  const program = greenroomCommand(
    (result) => {
      code = result ?? EXIT.done
    },
    json ? () => {} : undefined,
  )
  try {
    await program.parseAsync(args, { from: 'user' })
    await allWritten()
    return code
  } catch (error) {
    // commander also throws after --help and --version.
    if (error instanceof CommanderError && error.exitCode === 0) return EXIT.done
    const failure = error instanceof CommanderError ? wrongUsage(error) : error
    // A console ignores a closed stderr, which would otherwise change the exit code.
    const errors = new Console(io.stderr)
    if (json) errors.log(JSON.stringify(reportOf(failure)))
    // commander has already printed its own errors.
    else if (failure === error) errors.log(withPriority('error', `greenroom: ${describeFailure(error)}`))
    return exitCodeOf(failure)
  }
}

function wrongUsage({ code, message }: CommanderError): CommandError {
  // Without a subcommand, commander prints the help and has no useful message.
  const why = code === 'commander.help' ? "no subcommand is given: 'greenroom help' lists them" : message
  return new CommandError('WRONG_USAGE', EXIT.usage, why.replace(/^error: /, ''))
}

function wantsJson(args: readonly string[]): boolean {
  const end = args.indexOf('--')
  return args.slice(0, end < 0 ? args.length : end).includes('--json')
}

/** Prints shell completions, then exits without waiting for an unresponsive mesh. */
async function answerShell(words: readonly string[], io: Io): Promise<number> {
  try {
    const { complete } = await import('./commands/completion.ts')
    await complete(words)
  } catch {
    // An error message would garble the prompt.
  }
  await new Promise((resolve) => io.stdout.write('', resolve))
  io.exit(EXIT.done)
  return EXIT.done
}
