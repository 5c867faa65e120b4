import { areaLog } from '../../node/actor/log.ts'
import { withoutHiddenValues } from '../../node/errors/hidden-values.ts'
import { ENTITY_POLL_MS } from '../kind/protocol.ts'
import { splitPath, STORE_PAGE, STORE_PAGE_BYTES } from '../store/format.ts'
import type { Store } from '../store/store.ts'
import { type FieldValues, type KindFields, lengthOf } from './kind-fields.ts'
import { computeFields, describeRepair, loadRows, wholeKind } from './stale-rows.ts'

/** How often a replica looks for stale fields, and reads their declaration. @limit Internal */
export const FIELDS_POLL_MS = 2_000
/** The pause after a repair of a few rows. An older replica may be writing more all the time. */
const TRICKLE_MS = 100
/** A look at all rows, as without an index, is followed by a pause this many times as long. */
export const REST_FACTOR = 10
const NAMED_FAILURES = 3

interface Failure {
  readonly key: string
  readonly message: string
}

/** Gives stale rows their fields. It needs no cursor, because a repaired row is no longer stale. */
export class Repair {
  /** Why queries fail or wait now. */
  warning: string | undefined
  readonly #store: Store
  readonly #fields: KindFields
  readonly #recordTypes: (values: FieldValues) => void
  #progress: { readonly text: Promise<string>; until: number } | undefined
  #isLong = false
  /** By `performance.now()`. */
  #restsUntil = 0
  #failure: string | undefined

  constructor(store: Store, fields: KindFields, recordTypes: (values: FieldValues) => void) {
    this.#store = store
    this.#fields = fields
    this.#recordTypes = recordTypes
  }

  /** Lets the next step look at once, because rows are known to be stale. */
  endRest(): void {
    this.#restsUntil = 0
  }

  /** Repairs one slice, and returns the milliseconds until the next, if any row was stale. @throws StoreFailed */
  async step(version: number): Promise<number | undefined> {
    const began = performance.now()
    if (began < this.#restsUntil) return this.#restsUntil - began
    const { stale } = await this.#store.queryByFields!({
      ...wholeKind(this.#fields.kind.name, version),
      order: [],
      limit: 0,
    })
    const restMs = REST_FACTOR * (performance.now() - began)
    const { repaired, failures } = await this.#repair(stale, version)
    const isLong = stale.length === STORE_PAGE && repaired > 0
    this.#restsUntil = repaired > 0 ? 0 : performance.now() + restMs
    await this.#report(version, isLong, failures)
    if (repaired > 0) return isLong ? 0 : TRICKLE_MS
    // Failed rows are tried again, so that the warning ends once they are corrected.
    return failures.length > 0 ? Math.max(FIELDS_POLL_MS, restMs) : undefined
  }

  /** Says how far the repair of a version is. All who ask share one count. @throws StoreFailed */
  async progress(version: number): Promise<string> {
    const began = performance.now()
    if (this.#progress !== undefined && began < this.#progress.until) return await this.#progress.text
    const progress = { text: describeRepair(this.#store, this.#fields.kind.name, version), until: Infinity }
    this.#progress = progress
    try {
      return await progress.text
    } finally {
      progress.until = began + Math.max(ENTITY_POLL_MS, REST_FACTOR * (performance.now() - began))
    }
  }

  async #repair(paths: readonly string[], version: number): Promise<{ repaired: number; failures: Failure[] }> {
    const failures: Failure[] = []
    const unwritten = []
    let [repaired, length] = [0, 0]
    for await (const row of loadRows(this.#store, paths)) {
      const computed = await computeFields(this.#store, this.#fields, row)
      if (computed.type === 'refused') {
        failures.push({ key: splitPath(row.path).key, message: computed.refusal.message })
        continue
      }
      const { values } = computed
      this.#recordTypes(values)
      unwritten.push({ path: row.path, rev: row.rev, fields: { version, values } })
      repaired += 1
      length += lengthOf(values)
      if (length <= STORE_PAGE_BYTES) continue
      await this.#store.setFields!(unwritten.splice(0))
      length = 0
    }
    if (unwritten.length > 0) await this.#store.setFields!(unwritten)
    return { repaired, failures }
  }

  async #report(version: number, isLong: boolean, failures: readonly Failure[]): Promise<void> {
    const failure = failures[0]?.message
    const { name } = this.#fields.kind
    const log = areaLog('store')
    if (isLong !== this.#isLong) log.info(`the repair of the fields of '${name}' has ${isLong ? 'begun' : 'ended'}`)
    this.#isLong = isLong
    if (failure !== undefined && failure !== this.#failure)
      log.warn(`queries fail, because ${withoutHiddenValues(failure)}`)
    this.#failure = failure
    if (failure !== undefined) this.warning = describeFailures(name, failures)
    else this.warning = isLong ? `queries wait for a repair, because ${await this.progress(version)}` : undefined
  }
}

/** Names only keys. An error may quote a state, which the right to see the vitals does not cover. */
function describeFailures(kind: string, failures: readonly Failure[]): string {
  const keys = failures.slice(0, NAMED_FAILURES).map(({ key }) => JSON.stringify(key))
  const others = failures.length > keys.length ? ` and at least ${failures.length - keys.length} more` : ''
  const cure =
    "correct 'fields', or those states with a call or 'greenroom entities set'. This replica's log has the error"
  return `queries of '${kind}' fail, because the fields of ${keys.join(', ')}${others} cannot be computed: ${cure}`
}
