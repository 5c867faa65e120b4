// One page of a kind's entities for the dashboard.
import { inspect } from 'node:util'
import { visible } from '../../cli/kit/output/text.ts'
import { type Portal, readVitals } from '../../index.ts'
import * as shape from '../../node/input/shapes.ts'
import { readEntities } from '../../telemetry/read-entities.ts'
import { readFilters } from '../fields/read-filters.ts'
import { LIST } from '../kind/protocol.ts'
import { isQueueKey } from '../kind/run-names.ts'
import { KEY_PAGE, type KeyList, type KeyQuery } from './messages.ts'
import { showKey } from './show-stored.ts'

/** Characters of a state in a list of keys. */
const SUMMARY_LENGTH = 200
const SUMMARY_FORMAT = { depth: 1, maxArrayLength: 10, maxStringLength: SUMMARY_LENGTH, breakLength: Infinity } as const
/** Commas separate filters, except in double quotes. */
const FILTER = /(?:"(?:[^"\\]|\\.)*"|[^,])+/g

const ITEM = shape.object({ key: shape.string })

/** @throws InvalidArgument if a filter is malformed */
export async function listKeys(portal: Portal, { kind, prefix, after, where = '' }: KeyQuery): Promise<KeyList> {
  const filters = (where.match(FILTER) ?? []).filter((filter) => filter.trim() !== '')
  // Older releases know only the plain list.
  const query = filters.length === 0 ? {} : { where: await whereOf(portal, kind, filters), limit: KEY_PAGE + 1 }
  const items: KeyList['items'][number][] = []
  for await (const item of portal.stream(`${kind}#${LIST}`, { prefix, after, ...query })) {
    if (items.length === KEY_PAGE) return { items, hasMore: true }
    const { key } = shape.read(ITEM, item, (why) => new Error(`the answer of ${portal.name} is malformed: ${why}`))
    // A query has a limit, so a row that is left out would end its list early.
    if (isQueueKey(key) && filters.length === 0) continue
    const state = inspect((item as { state: unknown }).state, SUMMARY_FORMAT)
    const summary = state.length > SUMMARY_LENGTH ? `${state.slice(0, SUMMARY_LENGTH).toWellFormed()}…` : state
    items.push({ key: visible(key), target: showKey(key), state: visible(summary) })
  }
  return { items, hasMore: false }
}

async function whereOf(portal: Portal, kind: string, filters: readonly string[]): Promise<object> {
  const entities = readEntities(await readVitals(portal, { brief: true }))
  return readFilters(filters, { kind, fields: entities.find((one) => one.kind === kind)?.fields ?? [] })
}
