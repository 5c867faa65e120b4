import { watch } from 'node:fs'
import { basename, dirname } from 'node:path'
import { areaLog } from '../../node/actor/log.ts'
import { describeError } from '../../node/errors/errors.ts'
import type { Address, Listener, SocketHandle } from '../preload/messages.ts'
import { removeSocketFile, restoreSocketFile } from '../preload/socket-files.ts'

interface Held {
  readonly address: Address
  handle: SocketHandle
  /** Removes the file of a Unix socket. */
  readonly removeFile: (() => void) | undefined
}

/**
 * The listening sockets of one deployment. The root holds them open and never accepts, so that connections wait in the
 * kernel's queue while no instance does.
 */
export class SharedSockets {
  readonly #held = new Map<string, Held>()

  /** By key. */
  addresses(): Record<string, Address> {
    return Object.fromEntries([...this.#held].map(([key, { address }]) => [key, address]))
  }

  ports(): number[] {
    return [...this.#held.values()].flatMap(({ address }) => portOf(address) ?? [])
  }

  /** The address that a port is bound to. */
  ipOf(port: number | undefined): string | undefined {
    for (const { address } of this.#held.values())
      if (typeof address !== 'string' && address.port === port) return address.address
    return undefined
  }

  handleOf(key: string): SocketHandle | undefined {
    return this.#held.get(key)?.handle
  }

  /** Two instances can each have bound one: a port with `reusePort`, or a file, which then leads to the later one. */
  add({ key, address }: Listener, handle: SocketHandle): void {
    const held = this.#held.get(key)
    const isFile = typeof address === 'string'
    if (held === undefined) {
      this.#held.set(key, { address, handle, removeFile: isFile ? keepFile(address) : undefined })
    } else if (isFile) {
      held.handle.close()
      held.handle = handle
    } else handle.close()
  }

  /** A closed socket refuses connections once the instances have closed it too. */
  closeExcept(keys: ReadonlySet<string> = new Set()): void {
    for (const [key, { handle, removeFile }] of this.#held) {
      if (keys.has(key)) continue
      handle.close()
      removeFile?.()
      this.#held.delete(key)
    }
  }
}

export function portOf(address: Address): number | undefined {
  return typeof address === 'string' ? undefined : address.port
}

/** Such as `port 3000`. */
export function showAddress(address: Address): string {
  return typeof address === 'string' ? address : `port ${address.port}`
}

/** Brings a socket's file back whenever a program removes it. Returns a function that removes it for good. */
function keepFile(path: string): () => void {
  const warn = (error: unknown): void =>
    areaLog('deploy').warn(`the socket file ${path} may go missing, or stay behind: ${describeError(error)}`)
  const orWarn = <T>(step: () => T): T | undefined => {
    try {
      return step()
    } catch (error) {
      warn(error)
      return undefined
    }
  }
  const restore = (): void => orWarn(() => restoreSocketFile(path))
  const onChange = (_type: string, name: string | null): void => {
    if (name === null || name === basename(path)) restore()
  }
  const watcher = orWarn(() => watch(dirname(path), { persistent: false }, onChange).on('error', warn))
  restore()
  return () => {
    watcher?.close()
    orWarn(() => removeSocketFile(path))
  }
}
