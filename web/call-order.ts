// The page's part in keeping its calls to each key in order. See "The order of a page's calls" in docs/internals/commit-once.md.
import { type CallOrder, MAX_CLOSED_CALLS, ORDER_KEPT_MS } from '../durable/kind/protocol.ts'
import { LimitExceeded, ProtocolError } from '../node/errors/errors.ts'
import { type CancelScope, untilCancelled } from '../node/scopes/cancel-scope.ts'

/**
 * A page's calls of entities: in flight to one key, in flight in all, and unanswered. Beyond the first two they wait in the
 * page, and beyond the last they throw.
 * @limit Pages, with PAGE_CALLS_IN_FLIGHT PAGE_UNANSWERED_CALLS
 */
const PAGE_KEY_WINDOW = 64
const PAGE_CALLS_IN_FLIGHT = 512
const PAGE_UNANSWERED_CALLS = 10_000

/** Sends one attempt. Resolves with null if it was not the call's turn. */
export type SendAttempt<Reply> = (order: CallOrder) => Promise<Reply | null>

interface Call {
  readonly token: string
  /** Its position among the page's calls. */
  readonly number: number
  isInFlight: boolean
  wasSent: boolean
  /** Set while it waits for its turn. */
  start?: (() => void) | undefined
}

/** The calls to one key. */
class KeyCalls {
  /** Oldest first. */
  readonly unanswered = new Set<Call>()
  /** Those that were sent and have failed. An attempt of theirs may still be on its way. */
  failed: (Call & { readonly at: number })[] = []
  /** How many of the oldest may be in flight. */
  window = PAGE_KEY_WINDOW

  orderOf(call: Call): CallOrder {
    let before: Call | undefined
    for (const one of this.unanswered) {
      if (one === call) break
      before = one
    }
    const between = this.failed.filter(({ number }) => number > (before?.number ?? 0) && number < call.number)
    return [call.token, before?.token ?? null, between.map(({ token }) => token), !call.wasSent]
  }
}

/** Lets the calls of a page's entities wait their turn. */
export class OrderedCalls {
  readonly #keys = new Map<string, KeyCalls>()
  /** The keys whose next call waits only for the limit of the whole page. */
  readonly #blocked = new Set<KeyCalls>()
  readonly #tokenPrefix = randomText()
  #made = 0
  #unanswered = 0
  #inFlight = 0

  /**
   * Gives a call its place at once, and keeps that until `repeat` has settled.
   *
   * @param hasOwnId such a call can succeed without running, and then says nothing of earlier ones
   * @param repeat makes the attempts, each with `inTurn`
   * @throws LimitExceeded
   */
  async run<Reply>(
    path: string,
    { scope, hasOwnId }: { readonly scope: CancelScope; readonly hasOwnId: boolean },
    repeat: (inTurn: (send: SendAttempt<Reply>) => Promise<Reply>) => Promise<Reply>,
  ): Promise<Reply> {
    const [key, call] = this.#add(path)
    try {
      const reply = await repeat(async (send) => await this.#sendInTurn(key, call, scope, send))
      if (!hasOwnId) key.failed = key.failed.filter(({ number }) => number > call.number)
      return reply
    } catch (error) {
      if (call.wasSent) key.failed = [...key.failed, { ...call, at: performance.now() }].slice(-MAX_CLOSED_CALLS)
      throw error
    } finally {
      this.#remove(path, key, call)
    }
  }

  #add(path: string): [KeyCalls, Call] {
    if (this.#unanswered >= PAGE_UNANSWERED_CALLS)
      throw new LimitExceeded(
        'PAGE_UNANSWERED_CALLS',
        `${PAGE_UNANSWERED_CALLS} calls of entities wait in this page: await some, or put several changes into one call`,
      )
    const key = this.#keys.get(path) ?? new KeyCalls()
    this.#made += 1
    const call = { token: `${this.#tokenPrefix}-${this.#made}`, number: this.#made, isInFlight: false, wasSent: false }
    this.#keys.set(path, key)
    key.unanswered.add(call)
    this.#unanswered += 1
    return [key, call]
  }

  #remove(path: string, key: KeyCalls, call: Call): void {
    key.unanswered.delete(call)
    this.#unanswered -= 1
    this.#startDue(key)
    this.#forgetIfUnused(path, key)
    if (key.unanswered.size === 0) this.#forgetAnIdleKey()
  }

  #forgetIfUnused(path: string, key: KeyCalls): void {
    if (key.failed.length > 0) key.failed = key.failed.filter(({ at }) => performance.now() - at < ORDER_KEPT_MS)
    if (key.unanswered.size + key.failed.length === 0) this.#keys.delete(path)
  }

  /** Looks at the keys in turn, so that failed calls are forgotten without a timer. */
  #forgetAnIdleKey(): void {
    const [oldest] = this.#keys
    if (oldest === undefined) return
    this.#keys.delete(oldest[0])
    this.#keys.set(...oldest)
    this.#forgetIfUnused(...oldest)
  }

  async #sendInTurn<Reply>(key: KeyCalls, call: Call, scope: CancelScope, send: SendAttempt<Reply>): Promise<Reply> {
    for (;;) {
      try {
        await this.#untilTurn(key, call, scope)
        const order = key.orderOf(call)
        call.wasSent = true
        const reply = await send(order)
        // A call that fails makes all behind it be sent again. So the window starts anew, and grows as in TCP.
        key.window = reply === null ? 1 : Math.min(PAGE_KEY_WINDOW, key.window + 1)
        if (reply !== null) return reply
        if (order[1] === null) throw new ProtocolError('the first call to a key was refused as out of order')
      } finally {
        this.#endAttempt(call)
      }
    }
  }

  async #untilTurn(key: KeyCalls, call: Call, scope: CancelScope): Promise<void> {
    const turn = new Promise<void>((resolve) => {
      call.start = resolve
    })
    this.#startDue(key)
    await untilCancelled(scope, turn)
  }

  #endAttempt(call: Call): void {
    call.start = undefined
    if (!call.isInFlight) return
    call.isInFlight = false
    this.#inFlight -= 1
    for (const key of this.#blocked) {
      if (this.#inFlight >= PAGE_CALLS_IN_FLIGHT) return
      this.#blocked.delete(key)
      this.#startDue(key)
    }
  }

  /** A call is sent only while all earlier ones are in flight. */
  #startDue(key: KeyCalls): void {
    let position = 0
    for (const call of key.unanswered) {
      position += 1
      if (call.isInFlight) continue
      if (position > key.window || call.start === undefined) return
      if (this.#inFlight >= PAGE_CALLS_IN_FLIGHT) return void this.#blocked.add(key)
      call.isInFlight = true
      this.#inFlight += 1
      call.start()
    }
  }
}

/** `randomUUID` is missing on pages without HTTPS. */
function randomText(): string {
  return Array.from(crypto.getRandomValues(new Uint32Array(4)), (part) => part.toString(36)).join('-')
}
