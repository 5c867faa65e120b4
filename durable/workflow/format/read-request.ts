// Decodes the requests that the store's functions `request` and `start` insert.
import { waitAtMost } from '../../../node/async/wait-at-most.ts'
import { InvalidArgument } from '../../../node/errors/errors.ts'
import { currentScope } from '../../../node/scopes/cancel-scope.ts'
import { decode } from '../../../rpc/codec/codec.ts'
import { checkArguments } from '../../../rpc/functions/check-arguments.ts'
import type { Kind } from '../../kind/kind.ts'
import { ENTITY_CALL_MS } from '../../kind/protocol.ts'
import type { SqlRequest } from '../../kind/run-requests.ts'
import { fromBytes } from '../../store/format.ts'
import type { StoredTimer } from '../../store/store.ts'
import { tryUnpackCall } from '../../store/stored-call.ts'

const TYPES: ReadonlySet<string> = new Set<SqlRequest['type']>(['start', 'signal', 'cancel'])

/** `refused` is a start from SQL whose arguments do not fit. */
export type InboxRequest = SqlRequest | { readonly type: 'refused'; readonly error: unknown }

/** When a request was made, in microseconds since 1970 on the database's clock. */
export function ticketOf(stored: StoredTimer): number {
  return Number(itemsOf(stored)[0])
}

/** @throws InvalidArgument if it is damaged */
export async function readRequest(kind: Kind, stored: StoredTimer): Promise<InboxRequest> {
  const [, payload] = itemsOf(stored)
  if (typeof payload !== 'string') return decodeRequest(payload as Uint8Array)
  try {
    return { type: 'start', args: await readJsonArguments(kind, payload) }
  } catch (error) {
    currentScope().throwIfCancelled()
    return { type: 'refused', error }
  }
}

/** Reads a request without its workflow's code, and so without checking its arguments. @throws InvalidArgument if it is damaged */
export function readUncheckedRequest(stored: StoredTimer): SqlRequest {
  const [, payload] = itemsOf(stored)
  if (typeof payload !== 'string') return decodeRequest(payload as Uint8Array)
  return { type: 'start', args: JSON.parse(payload) as unknown[] }
}

function itemsOf({ body }: StoredTimer): readonly unknown[] {
  return tryUnpackCall(fromBytes(body))?.args ?? []
}

function decodeRequest(payload: Uint8Array): SqlRequest {
  try {
    const request = decode(payload) as SqlRequest
    if (!TYPES.has(request.type)) throw new Error('its type is unknown')
    return request
  } catch (cause) {
    throw new InvalidArgument("it is damaged: in SQL, call the store's function start, and not request", { cause })
  }
}

async function readJsonArguments(kind: Kind, json: string): Promise<unknown[]> {
  const args = JSON.parse(json, refuseRounded) as unknown[]
  const schemas = kind.schemasOf('start')
  if (schemas === undefined) return args
  const checking = checkArguments(`${kind.name}#start`, schemas, args)
  const checked = await waitAtMost(ENTITY_CALL_MS, checking, { scopes: [currentScope()] })
  if (checked !== undefined) return checked
  throw new InvalidArgument(
    `the 'args' of '${kind.name}' have timed out after ${ENTITY_CALL_MS} ms: move slow checks into a step`,
  )
}

/** Refuses a number that JavaScript would round. A rounded `bigint` id would silently name another row. */
function refuseRounded(_name: string, value: unknown): unknown {
  if (typeof value !== 'number' || Math.abs(value) <= Number.MAX_SAFE_INTEGER) return value
  throw new InvalidArgument(`the arguments have a number near ${value}, which JavaScript would round: pass it as text`)
}
