import { areaLog } from '../../node/actor/log.ts'
import { withoutHiddenValues } from '../../node/errors/hidden-values.ts'
import { ENTITY_POLL_MS } from '../kind/protocol.ts'
import { STORE_PAGE } from '../store/format.ts'
import type { FieldStore, Store } from '../store/store.ts'
import type { FieldValues, KindFields } from './kind-fields.ts'
import { computeFields, describeRepair, loadRows, wholeKind } from './stale-rows.ts'

/** How often a replica looks for stale fields, and reads their declaration. @limit Internal */
export const FIELDS_POLL_MS = 2_000
/** The pause after a repair of a few rows. An older replica may be writing more all the time. */
const TRICKLE_MS = 100
/** A look at all rows, as without an index, is followed by a pause this many times as long. */
export const REST_FACTOR = 10

/** Gives stale rows their fields. It keeps no place: the rows that are still stale are what is left to do. */
export class Repair {
  /** Why queries fail or wait now. */
  warning: string | undefined
  readonly #store: Store
  readonly #fields: KindFields
  readonly #noteTypes: (values: FieldValues) => void
  #progress: { readonly text: Promise<string>; until: number } | undefined
  #isLong = false
  #failure: string | undefined

  constructor(store: Store, fields: KindFields, noteTypes: (values: FieldValues) => void) {
    this.#store = store
    this.#fields = fields
    this.#noteTypes = noteTypes
  }

  /** Repairs one slice, and returns the milliseconds until the next. @throws StoreFailed */
  async step(version: number): Promise<number> {
    const began = performance.now()
    const { stale } = await this.#store.queryByFields!({
      ...wholeKind(this.#fields.kind.name, version),
      order: [],
      limit: 0,
    })
    const restMs = Math.max(FIELDS_POLL_MS, REST_FACTOR * (performance.now() - began))
    const { repaired, failure } = await this.#compute(stale, version)
    if (repaired.length > 0) await this.#store.setFields!(repaired)
    const isLong = stale.length === STORE_PAGE && repaired.length > 0
    await this.#report(version, isLong, failure)
    return isLong ? 0 : repaired.length > 0 ? TRICKLE_MS : restMs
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

  async #compute(
    paths: readonly string[],
    version: number,
  ): Promise<{ repaired: Parameters<FieldStore['setFields']>[0]; failure: string | undefined }> {
    const repaired = []
    let failure: string | undefined
    for await (const row of loadRows(this.#store, paths)) {
      const computed = await computeFields(this.#store, this.#fields, row)
      if (computed.type === 'refused') {
        failure ??= computed.refusal.message
        continue
      }
      const { values } = computed
      this.#noteTypes(values)
      repaired.push({ path: row.path, rev: row.rev, fields: { version, values } })
    }
    return { repaired, failure }
  }

  async #report(version: number, isLong: boolean, failure: string | undefined): Promise<void> {
    const { name } = this.#fields.kind
    const log = areaLog('store')
    if (isLong !== this.#isLong) log.info(`the repair of the fields of '${name}' has ${isLong ? 'begun' : 'ended'}`)
    this.#isLong = isLong
    if (failure !== undefined && failure !== this.#failure)
      log.warn(`queries fail, because ${withoutHiddenValues(failure)}`)
    this.#failure = failure
    // The failure may quote a state, which the right to see the vitals does not cover.
    if (failure !== undefined)
      this.warning = `queries of '${name}' fail, because the fields of an entity cannot be computed: this replica's log names it`
    else this.warning = isLong ? `queries wait for a repair, because ${await this.progress(version)}` : undefined
  }
}
