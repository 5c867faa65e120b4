import { describeFailure } from '../command-error.ts'
import { moveOnAfter } from '../../index.ts'
import { isNotGranted } from '../../rpc/access/decide.ts'

/** Maximum concurrent requests. */
export const MAX_ASKED_AT_ONCE = 64
/** Default timeout per request, in milliseconds. */
export const ANSWER_MS = 1_000

export type Answer<T> =
  | { readonly value: T; readonly silent?: undefined }
  | { readonly value?: undefined; readonly silent: string; readonly isRefused?: boolean }

/** Sends one request per target, with bounded concurrency. Failures and timeouts are returned, not thrown. */
export async function askAll<Asked, T>(
  asked: readonly Asked[],
  ask: (one: Asked) => Promise<T>,
  timeoutMs = ANSWER_MS,
): Promise<Answer<T>[]> {
  const answers: Answer<T>[] = []
  let next = 0
  const work = async (): Promise<void> => {
    for (let i = next++; i < asked.length; i = next++)
      answers[i] = await askOne(async () => await ask(asked[i]!), timeoutMs)
  }
  await Promise.all(Array.from({ length: Math.min(MAX_ASKED_AT_ONCE, asked.length) }, work))
  return answers
}

async function askOne<T>(ask: () => Promise<T>, timeoutMs: number): Promise<Answer<T>> {
  try {
    const { cancelled, value } = await moveOnAfter(timeoutMs, ask)
    return cancelled ? { silent: `no answer within ${timeoutMs} ms` } : { value: value as T }
  } catch (error) {
    return { silent: describeFailure(error), ...(isNotGranted(error) && { isRefused: true }) }
  }
}
