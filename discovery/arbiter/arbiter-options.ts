import { checkActorName } from '../../node/input/actor-name.ts'
import { InvalidArgument } from '../../node/errors/errors.ts'
import { readEnv } from '../../node/input/environment.ts'
import { describeLookalike } from '../../node/input/names.ts'
import * as option from '../../node/input/option-types.ts'
import { readOptions, type OptionTypes, showGiven } from '../../node/input/read-options.ts'
import { splitList } from '../../node/input/unquote.ts'
import type { Milliseconds } from '../../node/scopes/times.ts'
import { MAX_TIMEOUT_MS } from '../../node/scopes/timeouts.ts'
import { MAX_ELECTORS } from '../core/state/quorum.ts'

/**
 * How a mesh elects its arbiter. By default, the arbiter chooses one, three or five machines with a port as its electors,
 * and only a majority of them elects the next one.
 *
 * These rules apply to declared electors, whose entries are names of roots, so that a restarted process is still the
 * same elector:
 *
 * - At the first start, every elector must hear from every other once. The log names those that are missing. From then
 *   on, a majority is enough.
 * - To replace an elector, start a root of the same name while all other electors are up. It does not need the old vote
 *   file.
 * - To change the list, restart all roots with the new one. Roots with different lists reject each other's votes, log
 *   that, and emit an `electorate` event.
 * - If the write of a vote fails, that vote is lost, but the process keeps running.
 */
export interface ArbiterOptions {
  /**
   * The electors, of which a majority must agree: up to 15 root names, or a count from 1 to 15. With a count, the first
   * roots to meet become the electors. Every root needs the same setting.
   *
   * Default: in a named mesh, the count or the comma-separated names in `GREENROOM_QUORUM`. Without that variable, the
   * arbiter chooses.
   */
  readonly quorum?: readonly string[] | number
  /**
   * Lets a side without a majority of the electors choose new ones, after this many milliseconds without an arbiter. If
   * the others still run, a claim then has two holders, so each reset logs an error. It cannot be used with `quorum`.
   *
   * Default: the duration in `GREENROOM_RESET_AFTER`, such as `5m`. Without that variable, the side waits for the
   * majority, or for `greenroom arbiter --reset`.
   */
  readonly resetAfterMs?: Milliseconds
  /**
   * The directory in which a declared elector stores its votes. It must be on the elector's own disk and survive restarts.
   * Default `$XDG_STATE_HOME`, else `~/.local/state`.
   */
  readonly stateDir?: string
}

export const ARBITER_OPTIONS: OptionTypes<ArbiterOptions> = {
  quorum: option.checkedBy(checkQuorum),
  resetAfterMs: option.milliseconds(0),
  stateDir: option.checkedBy(checkStateDir),
}

/** Fills in the environment's settings. @throws InvalidArgument naming the invalid option */
export async function checkArbiterOptions(
  options: ArbiterOptions,
  mesh: string | undefined,
  taker = 'run() or joinMesh()',
): Promise<{ readonly quorum: ArbiterOptions['quorum']; readonly resetAfterMs: number | undefined }> {
  // A machine-wide environment variable must not affect private meshes.
  const {
    quorum = mesh === undefined ? undefined : fromEnvironment(),
    resetAfterMs = mesh === undefined ? undefined : await resetFromEnvironment(),
  } = readOptions('arbiter', options, ARBITER_OPTIONS)
  if (quorum !== undefined && mesh === undefined)
    throw new InvalidArgument(`arbiter.quorum needs a named mesh: pass 'mesh' to ${taker}`)
  if (quorum !== undefined && resetAfterMs !== undefined)
    throw new InvalidArgument(
      'declared electors are never reset: give either arbiter.quorum (GREENROOM_QUORUM) or arbiter.resetAfterMs (GREENROOM_RESET_AFTER)',
    )
  return { quorum, resetAfterMs }
}

async function resetFromEnvironment(): Promise<number | undefined> {
  const text = readEnv('GREENROOM_RESET_AFTER')
  if (text === undefined) return undefined
  const { DURATIONS, describeAmbiguity, parseDuration } = await import('../../node/input/duration.ts')
  const refusal = (why: string): Error => new InvalidArgument(`GREENROOM_RESET_AFTER cannot be used: ${why}`)
  const ms = parseDuration(text, (...what) => refusal(describeAmbiguity(...what)))
  if (ms === undefined || ms > MAX_TIMEOUT_MS) throw refusal(`give a time of at most 24 days, ${DURATIONS}`)
  return ms
}

function checkQuorum(quorum: readonly string[] | number): void {
  if (typeof quorum === 'number') {
    if (Number.isInteger(quorum) && quorum >= 1 && quorum <= MAX_ELECTORS) return
    throw new InvalidArgument(
      `arbiter.quorum must be a whole number from 1 to ${MAX_ELECTORS}, or names, got ${quorum}`,
    )
  }
  if (!Array.isArray(quorum) || quorum.length === 0 || quorum.length > MAX_ELECTORS)
    throw new InvalidArgument(
      `arbiter.quorum must be a list of 1 to ${MAX_ELECTORS} names, or a number, got ${showGiven(quorum)}`,
    )
  for (const name of quorum as string[]) checkActorName(name)
  const twice = (quorum as string[]).find((name, index) => quorum.indexOf(name) !== index)
  if (twice !== undefined) throw new InvalidArgument(`arbiter.quorum names '${twice}' twice`)
}

function checkStateDir(stateDir: string): void {
  if (typeof stateDir !== 'string' || stateDir === '')
    throw new InvalidArgument(`arbiter.stateDir must be the path of a directory, got ${showGiven(stateDir)}`)
}

function fromEnvironment(): readonly string[] | number | undefined {
  const text = readEnv('GREENROOM_QUORUM')
  if (text === undefined) return undefined
  // Taken as part of a name, a comment or JSON's brackets would leave the mesh waiting for an elector that never comes.
  const names = splitList(text.replace(/\s+#\s.*/, '').replace(/^\[(.*)\]$/s, '$1'))
  const quorum = /^[+-]?\d+(\.\d+)?$/.test(names.join()) ? Number(names[0]) : names
  try {
    checkQuorum(quorum)
  } catch (cause) {
    throw new InvalidArgument(`GREENROOM_QUORUM cannot be used: ${(cause as Error).message}`, { cause })
  }
  return quorum
}

/**
 * Whether a root of this name may vote. Electors compare and store their names exactly.
 *
 * @throws InvalidArgument when the quorum has the name in another Unicode normalisation
 */
export function mayVote(quorum: readonly string[] | number | undefined, name: string): boolean {
  if (typeof quorum !== 'object') return quorum !== undefined
  const difference = describeLookalike(name, quorum)
  if (difference === undefined) return quorum.includes(name)
  throw new InvalidArgument(`spell this root's name as arbiter.quorum does: ${difference}`)
}
