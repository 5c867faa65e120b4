/**
 * Plays independent cases at the same time, in one test. It is for cases that mostly wait for real timeouts.
 * `test.concurrent` would not do, because our clean-up and leak checks belong to one test at a time.
 *
 * @throws AggregateError after all have ended, naming each case that has failed
 */
export async function sideBySide<Case>(cases: readonly Case[], play: (one: Case) => Promise<unknown>): Promise<void> {
  const outcomes = await Promise.allSettled(cases.map(async (one) => await play(one)))
  const failures = outcomes.flatMap((outcome, index) =>
    outcome.status === 'rejected'
      ? [new Error(`${JSON.stringify(cases[index])}: ${String(outcome.reason)}`, { cause: outcome.reason })]
      : [],
  )
  if (failures.length > 0) throw new AggregateError(failures, failures.map(({ message }) => message).join('\n'))
}
