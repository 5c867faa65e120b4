/** How Node prints such an error when it is uncaught: the class and message, the stack, and the code. */
const TRIAL_REFUSAL =
  /\n +GreenroomError(?: \[\w+\])?: ((?:(?!\n +GreenroomError).)+?)(?:\n {6}at [^\n]*)*\n +code: '(?:RUNS_DO_NOT_FIT|FIELDS_FAILED)'.*?\n {2}\}/s

/**
 * Leaves only the message if a deployed folder has refused the stored runs or states. It does so by an uncaught error, and its host
 * knows only its last output, which is indented below the failure.
 */
export function withoutErrorDump(failure: string): string {
  const dump = TRIAL_REFUSAL.exec(failure)
  if (dump === null) return failure
  const [reason] = failure.split('\n  ', 1)
  return `${reason}\n  ${dump[1]}${failure.slice(dump.index + dump[0].length)}`
}
