import { CommanderError } from 'commander'
import { CommandError, describeFailure, exitCodeOf, reportOf } from './command-error.ts'
import { EXIT } from './exit-code.ts'
import { allWritten, watchReader } from './output/output.ts'
import { greenroomCommand } from './program.ts'

/** Runs the command; gives its exit code. @param args what follows its name */
export async function main(args: readonly string[]): Promise<number> {
  // whoever reads may leave at any time, as head does
  watchReader()
  if (args[0] === 'complete' && args[1] === '--') return await answerShell(args.slice(2))
  let code: number = EXIT.done
  const json = wantsJson(args)
  const program = greenroomCommand(
    (perform) =>
      async (...given) => {
        code = (await perform(...given)) ?? EXIT.done
      },
    json ? () => {} : undefined,
  )
  try {
    await program.parseAsync(args, { from: 'user' })
    await allWritten()
    return code
  } catch (error) {
    // help and versions end so too
    if (error instanceof CommanderError && error.exitCode === 0) return EXIT.done
    const failure = error instanceof CommanderError ? wrongUsage(error) : error
    if (json) console.error(JSON.stringify(reportOf(failure)))
    // people were told of wrong usage where it was found
    else if (failure === error) console.error(`greenroom: ${describeFailure(error)}`)
    return exitCodeOf(failure)
  }
}

function wrongUsage({ code, message }: CommanderError): CommandError {
  // it has shown the help instead
  const why = code === 'commander.help' ? "no subcommand is given: 'greenroom help' lists them" : message
  return new CommandError('WRONG_USAGE', EXIT.usage, why.replace(/^error: /, ''))
}

function wantsJson(args: readonly string[]): boolean {
  const end = args.indexOf('--')
  return args.slice(0, end < 0 ? args.length : end).includes('--json')
}

/** What a shell asks for at the Tab key; ends without waiting for a mesh that does not answer. */
async function answerShell(words: readonly string[]): Promise<never> {
  try {
    const { complete } = await import('./commands/completion.ts')
    await complete(words)
  } catch {
    // a shell that completes is told nothing
  }
  await new Promise((resolve) => process.stdout.write('', resolve))
  process.exit(EXIT.done)
}
