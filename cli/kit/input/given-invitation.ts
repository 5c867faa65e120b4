import { isInvitation } from '../../../node/input/find-invitation.ts'
import { CommandError, EXIT } from '../command-error.ts'
import { readInputLine } from './read-input.ts'
import { currentIo } from '../io.ts'

/**
 * Returns the invitation argument, or reads it from stdin for `-`. Hides an argument from process lists where the
 * system allows it.
 *
 * @throws CommandError `BAD_INVITATION` when stdin is empty
 */
export async function givenInvitation(given: string): Promise<string> {
  if (given !== '-') {
    const io = currentIo()
    io.title = withoutInvitations(io.argv).join(' ')
    return given
  }
  const line = await readInputLine()
  if (line !== '') return line
  throw new CommandError(
    'BAD_INVITATION',
    EXIT.failed,
    "there is no invitation on the standard input: pipe what 'greenroom invite' prints, or type it",
  )
}

/** Replaces each invitation in a command line with `-`. */
export function withoutInvitations(words: readonly string[]): string[] {
  return words.map((word) => (isInvitation(word) ? `${/^--[\w-]+=/.exec(word)?.[0] ?? ''}-` : word))
}
