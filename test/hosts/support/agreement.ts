import { eventually } from '../../support/eventually.ts'
import type { Member } from './member.ts'
import type { Sight } from './sight.ts'

/**
 * Waits until all members report the same actors, registry digest and arbiter.
 *
 * @param names the names of all live actors, in any order
 * @param ms timeout on an idle machine
 */
export async function expectAgreement(
  members: readonly Member[],
  names: readonly string[],
  ms: number,
  arbiter: 'one' | 'none' = 'one',
): Promise<void> {
  const agree = async (): Promise<Sight[]> => await readAgreedSights(members, names, arbiter)
  await eventually(`${members.map(({ name }) => name).join(', ')} agree`, agree, ms)
}

/**
 * Like {@link expectAgreement}, and nobody suspects anybody. A suspicion from the time of a fault can run out just after
 * the members agree, and its suspect is then missing until it has refuted the verdict.
 */
export async function expectSettled(members: readonly Member[], names: readonly string[], ms: number): Promise<void> {
  const isSettled = async (): Promise<boolean> => {
    const sights = await readAgreedSights(members, names, 'one')
    const suspicious = members.filter((_, i) => sights[i]!.suspects.length > 0).map(({ name }) => name)
    if (suspicious.length > 0) throw new Error(`${suspicious.join(', ')} still suspect somebody`)
    return true
  }
  await eventually(`${members.map(({ name }) => name).join(', ')} agree, and suspect nobody`, isSettled, ms)
}

/** Waits until the roll of each member has exactly these electors. @param ms timeout on an idle machine */
export async function expectElectors(
  members: readonly Member[],
  electors: readonly Member[],
  ms: number,
): Promise<void> {
  const expected = electors
    .map(({ name }) => name)
    .toSorted()
    .join(' ')
  const haveThem = async (): Promise<boolean> => {
    for (const member of members) {
      const seen = (await member.sight()).electors.toSorted().join(' ')
      if (seen !== expected) throw new Error(`the roll of ${member.name} has ${difference(seen, expected)}`)
    }
    return true
  }
  await eventually(`the electors are ${expected}`, haveThem, ms)
}

/** @throws Error that names the difference, unless the members agree */
async function readAgreedSights(
  members: readonly Member[],
  names: readonly string[],
  arbiter: 'one' | 'none',
): Promise<Sight[]> {
  const expected = names.toSorted().join(' ')
  const sights = await Promise.all(members.map((member) => member.sight()))
  for (const [i, sight] of sights.entries()) {
    const seen = namesIn(sight)
    if (seen !== expected) throw new Error(`${members[i]?.name} sees ${difference(seen, expected)}`)
  }
  oneOf(
    'digest',
    members,
    sights.map(({ digest }) => digest),
  )
  oneOf(
    'arbiter',
    members,
    sights.map(({ arbiter }) => JSON.stringify(arbiter)),
  )
  const ruler = sights[0]?.arbiter ?? null
  const known = members.some(({ id }) => id === ruler?.id)
  if (arbiter === 'one' ? !known : ruler !== null)
    throw new Error(`the arbiter is ${JSON.stringify(ruler)}; ${sights[0]?.waits}`)
  return sights
}

export function namesIn({ actors }: Sight): string {
  return actors
    .map(({ name }) => name)
    .toSorted()
    .join(' ')
}

/** Asserts that every member can find and call every named actor. */
export async function expectFoundEverywhere(members: readonly Member[], names: readonly string[]): Promise<void> {
  for (const member of members) {
    for (const name of names) {
      const { id, answer } = await member.find(name)
      if (id === undefined || answer !== id)
        throw new Error(
          `${member.name} looked ${name} up, found ${id ?? 'nobody'}, and was answered by ${answer ?? 'nobody'}`,
        )
    }
  }
}

function oneOf(what: string, members: readonly Member[], values: readonly string[]): void {
  if (new Set(values).size === 1) return
  throw new Error(
    `there is more than one ${what}: ${values.map((value, i) => `${members[i]?.name} ${value}`).join(', ')}`,
  )
}

function difference(seen: string, expected: string): string {
  const [a, b] = [seen.split(' '), expected.split(' ')]
  const beyond = a.filter((name) => !b.includes(name))
  const missing = b.filter((name) => !a.includes(name))
  return `${beyond.join(' ') || 'nobody'} too many and ${missing.join(' ') || 'nobody'} too few (${a.length} for ${b.length})`
}
