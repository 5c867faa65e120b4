// The checked form of a workflow's `changes`.
import { InvalidArgument } from '../../node/errors/errors.ts'
import * as option from '../../node/input/option-types.ts'
import type { OptionType } from '../../node/input/read-options.ts'
import { checkName } from './run-names.ts'
import type { WorkflowChanges } from './workflow-types.ts'

export interface Changes {
  readonly added: ReadonlyMap<string, unknown>
  readonly removed: ReadonlySet<string>
  /** By the present name of each renamed operation, the oldest first. */
  readonly formerNames: ReadonlyMap<string, readonly string[]>
  /** All names that have left the code. */
  readonly oldNames: readonly string[]
}

const RENAMED: OptionType<Record<string, string>> = (given, path) => {
  if (Array.isArray(given)) throw new InvalidArgument(`${path} is no list: write { oldName: 'newName' }`)
  const pairs = Object.entries(option.record(given, path)!)
  return Object.fromEntries(pairs.map(([old, name]) => [old, checkName(name, `the new name in ${path}.${old}`)]))
}

export const CHANGES = option.nested<WorkflowChanges>({
  added: option.record,
  removed: option.list(option.string()),
  renamed: RENAMED,
})

/** @throws InvalidArgument */
export function changesOf({ added = {}, removed = [], renamed = {} }: WorkflowChanges = {}): Changes {
  const chains = Object.keys(renamed).map((old) => chainFrom(old, renamed))
  const values = new Map(Object.entries(added))
  const gone = new Set(removed)
  const formerNames = new Map<string, string[]>()
  for (const chain of chains.toSorted((a, b) => b.length - a.length)) {
    const [old, name] = [chain[0]!, chain.at(-1)!]
    if (removed.includes(old))
      throw new InvalidArgument(`changes has '${old}' both as renamed and as removed: keep only one of them`)
    formerNames.set(name, [...(formerNames.get(name) ?? []), old])
    // Old runs go on using the old name.
    if (values.has(name)) values.set(old, values.get(name))
    if (gone.has(name)) gone.add(old)
  }
  return { added: values, removed: gone, formerNames, oldNames: [...removed, ...Object.keys(renamed)] }
}

/** A name, and those that it has had since. */
function chainFrom(old: string, renamed: Readonly<Record<string, string>>): string[] {
  const chain = [old]
  while (Object.hasOwn(renamed, chain.at(-1)!)) {
    const name = renamed[chain.at(-1)!]!
    if (chain.includes(name))
      throw new InvalidArgument(
        `changes.renamed leads from '${name}' back to itself: list only old names, each with a name that is in the code now`,
      )
    chain.push(name)
  }
  return chain
}
