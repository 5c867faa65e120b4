// The cancels that another actor must recognise. Each has a `whyCode`, which travels beside its `why`.
import { Cancelled } from './errors.ts'

/**
 * The `why` of each code. One that ends in a space goes on with details.
 *
 * The last release sends no code, and decides by these sentences. Do not reword them.
 */
const SENTENCES = {
  /** An operator's drain has ended. */
  drained: 'it was drained: ',
  /** A hosting root stops its actors, because it leaves. */
  hostLeaves: 'its host is leaving ',
  /** The parent or another ancestor has died. */
  orphaned: 'it is gone',
  /** A callee has lost one of the call's streams. */
  streamCut: 'a stream of the call was cut',
} as const

export type WhyCode = keyof typeof SENTENCES

/** The reason for a stop, as messages carry it. */
export interface Why {
  readonly why: string
  /** A {@link WhyCode}, or one of a later release. */
  readonly whyCode?: string | undefined
}

/** A cancel as messages carry it. */
export interface SentCancel extends Why {
  readonly by: string
}

export function whyOf(whyCode: WhyCode, details = ''): Why {
  return { why: SENTENCES[whyCode] + details, whyCode }
}

export function hasWhyCode({ why, whyCode }: Why, wanted: WhyCode): boolean {
  if (whyCode !== undefined) return whyCode === wanted
  const sentence = SENTENCES[wanted]
  return sentence.endsWith(' ') ? why.startsWith(sentence) : why === sentence
}

/** The code becomes a property of the error, so a failed call carries it too. */
export function toCancelled({ by, why, whyCode }: SentCancel, options?: ErrorOptions): Cancelled {
  const reason = new Cancelled(by, why, options)
  return whyCode === undefined ? reason : Object.assign(reason, { whyCode })
}

export function toSentCancel({ by, why, whyCode }: SentCancel): SentCancel {
  return whyCode === undefined ? { by, why } : { by, why, whyCode }
}
