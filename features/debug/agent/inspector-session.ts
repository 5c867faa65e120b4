import { type InspectorNotification, type NodeWorker, Session } from 'node:inspector'

export interface InspectorEvent {
  readonly method: string
  readonly params: unknown
}

export interface InspectorReply {
  readonly result?: unknown
  readonly error?: { readonly code: number; readonly message: string }
}

const SERVER_ERROR = -32_000
export const CLOSED: InspectorReply = { error: { code: SERVER_ERROR, message: 'the inspector session has ended' } }
const open = new Set<InspectorSession>()

/** A connection to V8's inspector. */
export abstract class Inspector {
  onEvent: (event: InspectorEvent) => void = () => {}
  readonly #pending = new Map<number, (reply: InspectorReply) => void>()
  #lastId = 0

  /** Sends a command. Replies and events arrive in the inspector's order. */
  abstract send(method: string, params: object | undefined, onReply?: (reply: InspectorReply) => void): void

  async post<Result = unknown>(method: string, params?: object): Promise<Result> {
    const { result, error } = await new Promise<InspectorReply>((resolve) => this.send(method, params, resolve))
    if (error !== undefined) throw new Error(error.message)
    return result as Result
  }

  /** Numbers a command that travels as text. Its reply must go to {@link receive}. */
  protected encode(method: string, params: object | undefined, onReply: (reply: InspectorReply) => void): string {
    this.#pending.set(++this.#lastId, onReply)
    return JSON.stringify({ id: this.#lastId, method, params })
  }

  protected receive(text: string): void {
    const { id, ...message } = JSON.parse(text) as { id?: number } & InspectorEvent & InspectorReply
    if (id === undefined) return this.onEvent(message)
    this.#pending.get(id)?.(message)
    this.#pending.delete(id)
  }

  protected failPending(): void {
    for (const onReply of this.#pending.values()) onReply(CLOSED)
    this.#pending.clear()
  }
}

/** An inspector session with the actor's thread. A worker thread is reached through the main thread. */
export class InspectorSession extends Inspector {
  readonly #session = new Session()
  /** Resolves to the id of the worker's session. Undefined for the main thread. */
  readonly #worker: Promise<string> | undefined
  #workerId: string | undefined

  static closeAll(): void {
    for (const session of open) session.close()
  }

  constructor(threadId: number) {
    super()
    this.#session.connectToMainThread()
    open.add(this)
    if (threadId === 0) this.#session.on('inspectorNotification', (event) => this.onEvent(event))
    else this.#worker = this.#findWorker(threadId)
  }

  send(method: string, params: object | undefined, onReply: (reply: InspectorReply) => void = () => {}): void {
    if (!open.has(this)) return onReply(CLOSED)
    if (this.#worker === undefined)
      return this.#session.post(method, params, (error, result) =>
        onReply(error === null ? { result } : replyOf(error)),
      )
    if (this.#workerId === undefined) return void this.#worker.then(() => this.send(method, params, onReply))
    const message = this.encode(method, params, onReply)
    this.#session.post('NodeWorker.sendMessageToWorker', { sessionId: this.#workerId, message })
  }

  /** Ends the session. A paused thread resumes, unless another session also debugs it. */
  close(): void {
    if (!open.delete(this)) return
    // Node keeps a worker's session, and its pause, beyond a disconnect.
    if (this.#workerId !== undefined) this.#session.post('NodeWorker.detach', { sessionId: this.#workerId })
    this.#session.disconnect()
    this.failPending()
  }

  #findWorker(threadId: number): Promise<string> {
    const found = Promise.withResolvers<string>()
    const onAttached = ({ params }: InspectorNotification<NodeWorker.AttachedToWorkerEventDataType>): void => {
      const { sessionId, workerInfo } = params
      if (workerInfo.title.startsWith(`[worker ${threadId}]`)) {
        this.#workerId = sessionId
        found.resolve(sessionId)
      } else this.#session.post('NodeWorker.detach', { sessionId })
    }
    this.#session.on('NodeWorker.attachedToWorker', onAttached)
    this.#session.on('NodeWorker.receivedMessageFromWorker', ({ params }) => {
      if (params.sessionId === this.#workerId) this.receive(params.message)
    })
    this.#session.post('NodeWorker.enable', { waitForDebuggerOnStart: false })
    return found.promise
  }
}

/** Node folds the protocol's error code into the message. */
function replyOf(error: Error): InspectorReply {
  const [, code = SERVER_ERROR, message = error.message] = /^Inspector error (-?\d+): (.*)$/s.exec(error.message) ?? []
  return { error: { code: Number(code), message } }
}
