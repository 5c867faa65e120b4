import { InvalidArgument } from '../../node/errors/errors.ts'
import { type OptionTypes, showGiven } from '../../node/input/read-options.ts'

/** The tags, groups and version in an actor's signed record. */
export interface Metadata {
  /** Sorted and unique. */
  readonly tags?: readonly string[]
  /** Sorted and unique. */
  readonly groups?: readonly string[]
  /** The version of its program. */
  readonly version?: string
}

/** Metadata that an actor starts with. */
export interface MetadataOptions {
  /** Labels that look-ups can select by, such as `gpu` or `zone=eu`. At most 32, of 1 to 128 bytes; default none. */
  readonly tags?: readonly string[]
  /**
   * Groups to join for life, at most 16 of 1 to 128 bytes; default none.
   *
   * A child joins them after its `setup`. A root joins them before `main` starts or `joinMesh` resolves, so it may be
   * called while it still sets up. To avoid that, leave this option out and call `joinGroup(group)` when it is ready.
   */
  readonly groups?: readonly string[]
  /** Version of the program, free text of at most 64 bytes; default the parent's. */
  readonly version?: string
}

/** Tags per actor. @limit Discovery */
export const MAX_TAGS = 32
/** One tag. @limit Discovery */
export const MAX_TAG_BYTES = 128
/** Groups per actor, apart from those of its kinds of entities. @limit Discovery */
export const MAX_GROUPS = 16
/** A group's name. @limit Option */
export const MAX_GROUP_BYTES = 128
/** A `version`. @limit Option */
export const MAX_VERSION_BYTES = 64

export const METADATA_OPTIONS: OptionTypes<Required<MetadataOptions>> = {
  tags: (value, path) => checkWords(path, value, MAX_TAGS, MAX_TAG_BYTES),
  groups: (value, path) => checkWords(path, value, MAX_GROUPS, MAX_GROUP_BYTES),
  version: (value, path) => checkWord(path, value, MAX_VERSION_BYTES),
}

/**
 * Validates metadata and sorts its lists.
 *
 * @throws InvalidArgument naming the invalid argument
 */
export function checkMetadata({ tags, groups, version }: MetadataOptions): Metadata {
  return {
    ...(tags === undefined ? {} : { tags: checkTags(tags) }),
    ...(groups === undefined ? {} : { groups: METADATA_OPTIONS.groups(groups, 'groups') }),
    ...(version === undefined ? {} : { version: METADATA_OPTIONS.version(version, 'version') }),
  }
}

/** @throws InvalidArgument naming the invalid tag */
export function checkTags(tags: readonly string[], path = 'tags'): readonly string[] {
  return METADATA_OPTIONS.tags(tags, path)
}

/** @throws InvalidArgument when the group name is invalid */
export function checkGroup(group: string, path = 'group'): string {
  return checkWord(path, group, MAX_GROUP_BYTES)
}

function checkWords(path: string, words: unknown, most: number, mostBytes: number): readonly string[] {
  if (!Array.isArray(words)) throw new InvalidArgument(`${path} must be a list of strings, got ${showGiven(words)}`)
  if (words.length > most) throw new InvalidArgument(`${path} has ${words.length} entries, at most ${most} are allowed`)
  for (let index = 0; index < words.length; index++) checkWord(`${path}[${index}]`, words[index], mostBytes)
  return [...new Set(words as readonly string[])].toSorted()
}

function checkWord(path: string, word: unknown, mostBytes: number): string {
  if (typeof word === 'string' && word !== '' && word.isWellFormed() && Buffer.byteLength(word) <= mostBytes)
    return word
  throw new InvalidArgument(`${path} must be a string of 1 to ${mostBytes} bytes, got ${showGiven(word)}`)
}
