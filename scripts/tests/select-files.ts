import { AREAS } from './areas.ts'
import { type Tier, tierOf } from './tiers.ts'

export interface Selection {
  readonly tiers: readonly Tier[]
  /** Names in {@link AREAS}. */
  readonly areas: readonly string[]
  /** Parts of paths. */
  readonly parts: readonly string[]
}

/**
 * Returns the files of these tiers that are in one of the areas, or whose path contains one of the parts. Without areas
 * and parts, it returns the whole tiers.
 *
 * @throws Error if an area is unknown, or a part matches no file
 */
export function selectFiles(files: readonly string[], { tiers, areas, parts }: Selection): string[] {
  const ofTiers = files.filter((file) => tiers.includes(tierOf(file)))
  const unmatched = parts.find((part) => !ofTiers.some((file) => file.includes(part)))
  if (unmatched !== undefined)
    throw new Error(`No test file has ${unmatched} in its path: give a part of a path, such as test/rpc.`)
  const wanted = [...parts, ...areas.flatMap(partsOfArea)]
  if (wanted.length === 0) return ofTiers
  return ofTiers.filter((file) => wanted.some((part) => file.includes(part)))
}

function partsOfArea(name: string): readonly string[] {
  if (!Object.hasOwn(AREAS, name))
    throw new Error(`There is no area named ${name}: choose from ${Object.keys(AREAS).join(', ')}.`)
  return AREAS[name]!.tests
}
