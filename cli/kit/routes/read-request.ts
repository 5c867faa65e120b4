import type { IncomingMessage } from 'node:http'
import * as option from '../../../node/input/option-types.ts'
import { type OptionTypes, readOptions } from '../../../node/input/read-options.ts'
import { MAX_REASON } from '../../../nursery/runtime/requester.ts'
import { describeFailure } from '../command-error.ts'
import { LEVELS } from '../input/choices.ts'
import { HttpError } from './guard.ts'
import { type ActRequest, ACTS, type Focus, MAX_VISIBLE_ACTORS, type TimelineQuery } from './messages.ts'

/** Bytes in the body of a request. @limit Internal */
const MAX_DASHBOARD_BODY_BYTES = 64 * 1024

const text = option.string()

export const FOCUS: OptionTypes<Focus> = {
  page: text,
  actor: text,
  visible: option.list(text, MAX_VISIBLE_ACTORS),
  gossip: option.boolean,
}
export const WHY: OptionTypes<{ readonly actor: string }> = { actor: text }
export const ACT: OptionTypes<ActRequest> = {
  act: option.oneOf(ACTS),
  actor: text,
  reason: option.string(MAX_REASON),
  level: option.oneOf(LEVELS),
}
export const TIMELINE: OptionTypes<TimelineQuery> = {
  spanMs: option.milliseconds(1),
  before: text,
  actor: text,
  text,
  only: option.oneOf(['failures', 'elections', 'acts']),
  live: option.boolean,
}

/** Reads a JSON body and checks its fields. @throws HttpError */
export async function readBody<T extends object>(
  request: IncomingMessage,
  types: OptionTypes<T>,
  ...required: (keyof T & string)[]
): Promise<T> {
  const chunks: Buffer[] = []
  let bytes = 0
  // Leaving the loop early would close the socket before the answer. The request timeout bounds it.
  for await (const chunk of request as AsyncIterable<Buffer>) {
    bytes += chunk.length
    if (bytes <= MAX_DASHBOARD_BODY_BYTES) chunks.push(chunk)
  }
  if (bytes > MAX_DASHBOARD_BODY_BYTES) throw new HttpError(413, `the body exceeds ${MAX_DASHBOARD_BODY_BYTES} bytes`)
  try {
    const body = readOptions('the request', JSON.parse(Buffer.concat(chunks).toString()) as T, types)
    for (const name of required) if (body[name] === undefined) throw new Error(`the request lacks '${name}'`)
    return body as T
  } catch (error) {
    throw new HttpError(400, describeFailure(error))
  }
}
