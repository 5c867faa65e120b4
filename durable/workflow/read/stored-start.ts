// A start that no replica has taken yet is a send, or the request of an application's transaction.
import { InvalidArgument } from '../../../node/errors/errors.ts'
import type { Origin, StartMode } from '../../kind/run-requests.ts'
import { hasEnded } from '../../kind/run-state.ts'
import { unpackOrder } from '../../kind/start-order.ts'
import { duePages } from '../../store/paging.ts'
import { fromBytes, SEND_PREFIX } from '../../store/format.ts'
import { isRequest, REQUEST_ID } from '../../store/inbox.ts'
import { schemaOf } from '../../store/migrations.ts'
import type { Store, StoredTimer, TimerEntry } from '../../store/store.ts'
import { tryUnpackCall } from '../../store/stored-call.ts'
import { DUE_BOUNDS } from '../../store/timer-status.ts'
import { readUncheckedRequest, ticketOf } from '../format/read-request.ts'
import type { Run } from '../format/run.ts'

/** The clock of a start's sender may be ahead by this much. */
const CLOCK_MARGIN_MS = 3_600_000

export interface StoredStart {
  readonly at: number
  readonly args: readonly unknown[]
  readonly replaces: boolean
}

/** Yields pages of a workflow's timers, among which are all its stored starts. @throws StoreFailed */
export async function* pagesWithStarts(store: Store, workflow: string): AsyncGenerator<TimerEntry[]> {
  yield* duePages(store, [workflow], Date.now() + CLOCK_MARGIN_MS)
  if (!(await workflowsWithRequests(store)).includes(workflow)) return
  const before = { due: DUE_BOUNDS.pages, id: `${REQUEST_ID}${workflow}/` }
  for await (const page of duePages(store, [workflow], before.due, before)) {
    yield page
    if (!isRequest(page.at(-1)!)) return
  }
}

/** @throws StoreFailed */
export async function workflowsWithRequests(store: Store): Promise<string[]> {
  const inbox = await schemaOf(store)?.inbox?.(store.id)
  return (await inbox?.heads())?.heads.map(({ workflow }) => workflow) ?? []
}

/** Returns undefined unless a timer starts a run that its row does not show yet. */
export function startOf(timer: StoredTimer, run: Run): StoredStart | undefined {
  const start = isRequest(timer) ? startOfRequest(timer) : startOfSend(timer)
  return run.status === 'new' || (hasEnded(run) && start?.replaces === true) ? start : undefined
}

function startOfSend({ name, body, due }: StoredTimer): StoredStart | undefined {
  const call = name.startsWith(SEND_PREFIX) ? tryUnpackCall(fromBytes(body)) : undefined
  if (call?.name !== '$begin' && call?.name !== '$beginWith') return undefined
  const [args, { order }, mode] = call.args as [unknown[], Origin, StartMode?]
  return {
    args,
    replaces: mode?.replace === true,
    at: order === undefined ? due : Math.floor(unpackOrder(order).at / 1_000),
  }
}

function startOfRequest(timer: StoredTimer): StoredStart | undefined {
  try {
    const request = readUncheckedRequest(timer)
    if (request.type !== 'start') return undefined
    return { args: request.args, replaces: request.mode?.replace === true, at: Math.floor(ticketOf(timer) / 1_000) }
  } catch (error) {
    // A damaged request starts nothing. The first replica reports it.
    if (error instanceof InvalidArgument) return undefined
    throw error
  }
}
