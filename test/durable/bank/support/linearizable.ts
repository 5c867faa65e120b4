// Searches for a linearization, after Wing and Gong, with Lowe's cache of visited configurations.

/** An operation on one register, which must take effect at one instant from `invoked` to `answered`. */
export interface Operation {
  readonly name: string
  readonly invoked: number
  /** Infinity if only its effect is known. */
  readonly answered: number
  /** The value that it found. */
  readonly before: string
  /** The value that it left. */
  readonly after: string
}

/** Choices that one search may try. Values are mostly unique, so a history has few. */
const MAX_CHOICES = 100_000

/** Returns why no order of the operations agrees with both their values and their times, or undefined if one does. */
export function whyNotLinearizable(history: readonly Operation[], initial: string): string | undefined {
  const operations = history.toSorted((a, b) => (a.answered === b.answered ? 0 : a.answered - b.answered))
  const byValue = Map.groupBy(operations.keys(), (index) => operations[index]!.before)
  const visited = new Set<string>()
  const choices = [{ done: Buffer.alloc(operations.length), value: initial }]
  let furthest = { first: -1, value: initial }

  for (let choice = choices.pop(); choice !== undefined; choice = choices.pop()) {
    const { done } = choice
    let { value } = choice
    // No operation can come next that was invoked after the first open one was answered.
    for (let first = done.indexOf(0); ; first = done.indexOf(0, first)) {
      if (first === -1) return undefined
      if (first > furthest.first) furthest = { first, value }
      const { answered } = operations[first]!
      const next = (byValue.get(value) ?? []).filter((i) => done[i] === 0 && operations[i]!.invoked <= answered)
      // Taking a read early rules out no order.
      const reads = next.filter((i) => operations[i]!.after === value)
      if (reads.length > 0) for (const i of reads) done[i] = 1
      else if (next.length === 1) {
        done[next[0]!] = 1
        value = operations[next[0]!]!.after
      } else {
        const configuration = `${value} ${done.toString('latin1')}`
        if (visited.has(configuration)) break
        if (visited.add(configuration).size > MAX_CHOICES) throw new Error('the history has too many possible orders')
        for (const i of next.toReversed())
          choices.push({ done: Buffer.from(done).fill(1, i, i + 1), value: operations[i]!.after })
        break
      }
    }
  }
  const { name, before } = operations[furthest.first]!
  return `${name} found '${before}', but no order leads there in time from '${furthest.value}'`
}
