import { describeError, GreenroomError } from '../../node/errors/errors.ts'
import type { AnyFunction } from '../../rpc/functions/exposed.ts'

interface Port {
  postMessage(message: unknown): void
  on(event: 'message', listener: (message: Message) => void): unknown
}

type Message =
  | { readonly id: number; readonly name: string; readonly args: unknown[] }
  | { readonly id: number; readonly value: unknown }
  | { readonly id: number; readonly error: string }

/** Calls between two threads. */
export class PortCalls<Remote extends Record<keyof Remote, AnyFunction>> {
  readonly #port: Port
  readonly #pending = new Map<number, PromiseWithResolvers<unknown>>()
  #lastId = 0
  #closed: Error | undefined

  /** @param local the functions that the other thread may call */
  constructor(port: Port, local: object) {
    this.#port = port
    port.on('message', (message) => void this.#receive(message, local as Record<string, AnyFunction>))
  }

  async call<Name extends keyof Remote>(
    name: Name,
    ...args: Parameters<Remote[Name]>
  ): Promise<Awaited<ReturnType<Remote[Name]>>> {
    if (this.#closed !== undefined) throw this.#closed
    const reply = Promise.withResolvers<unknown>()
    this.#pending.set(++this.#lastId, reply)
    this.#port.postMessage({ id: this.#lastId, name, args })
    return (await reply.promise) as Awaited<ReturnType<Remote[Name]>>
  }

  /** Calls without waiting for the outcome. */
  notify<Name extends keyof Remote>(name: Name, ...args: Parameters<Remote[Name]>): void {
    this.call(name, ...args).catch(() => {})
  }

  /** Rejects pending and later calls. */
  close(error: Error): void {
    this.#closed ??= error
    for (const { reject } of this.#pending.values()) reject(error)
    this.#pending.clear()
  }

  async #receive(message: Message, local: Record<string, AnyFunction>): Promise<void> {
    if (this.#closed !== undefined) return
    const { id } = message
    if ('name' in message) {
      try {
        this.#port.postMessage({ id, value: await local[message.name]!(...message.args) })
      } catch (error) {
        this.#port.postMessage({ id, error: error instanceof GreenroomError ? error.message : describeError(error) })
      }
      return
    }
    if ('error' in message) this.#pending.get(id)?.reject(new GreenroomError('DEBUG_FAILED', message.error))
    else this.#pending.get(id)?.resolve(message.value)
    this.#pending.delete(id)
  }
}
