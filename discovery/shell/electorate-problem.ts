import type { ElectorateProblem } from '../core/state/effect.ts'

/** The log message for an electorate problem. */
export function describeElectorate(problem: ElectorateProblem, names: readonly string[]): string {
  const who = names.map((name) => `'${name}'`).join(', ')
  switch (problem) {
    case 'differs':
      return `${who} has a different electorate: give every root of the mesh the same arbiter.quorum`
    case 'crowded':
      return `more roots than arbiter.quorum declares want to be electors (${who}): start no more than that until they have met, or give arbiter.quorum their names`
    case 'doubled':
      return `another root is called ${who} like this elector and takes its seat: give each elector a unique name`
    case 'incomplete':
      return `the electorate is not complete and has no arbiter: it waits for ${who === '' ? 'more electors' : who}; all electors must be online together once`
  }
}
