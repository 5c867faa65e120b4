// Importing a value from index.ts would make --help load the library.
import { type ProfileName, profiles } from '../../../discovery/records/profile.ts'
import type { LogLevel, MeshEvent } from '../../../observe.ts'
import { unquote } from '../../../node/input/unquote.ts'

/** The choice that a word means in any letter case, or else the word. */
export function chooseSpelling(word: string, choices: readonly string[]): string {
  const wanted = unquote(word)
    .toLowerCase()
    .replace(/^warning$/, 'warn')
  return choices.find((choice) => choice.toLowerCase() === wanted) ?? word
}

/** The values of `--profile`. */
export const PROFILES = Object.keys(profiles) as readonly ProfileName[]

/** Log levels, from most to least verbose. */
export const LEVELS: readonly LogLevel[] = ['trace', 'debug', 'info', 'warn', 'error', 'silent']

/** The values of `top --sort`. */
export const TOP_ORDERS = ['calls', 'failures', 'latency', 'streams', 'bytes', 'cpu', 'memory', 'loop'] as const
export type TopOrder = (typeof TOP_ORDERS)[number]

const SHOWN: Readonly<Record<MeshEvent['type'], true>> = {
  joined: true,
  up: true,
  updated: true,
  down: true,
  suspected: true,
  refuted: true,
  accused: true,
  arbiter: true,
  stands: true,
  electorate: true,
  spawned: true,
  restarting: true,
  forced: true,
  ended: true,
  act: true,
  claimed: true,
  claimLost: true,
  banned: true,
  unbanned: true,
  rotated: true,
  linkUp: true,
  linkDown: true,
  breach: true,
  seedLost: true,
  conflict: true,
  lagged: true,
  silent: true,
}

/** The values of `events --type`. */
export const EVENT_TYPES = Object.keys(SHOWN) as readonly MeshEvent['type'][]
