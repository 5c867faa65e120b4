import type { Socket } from 'node:net'
import { parentPort, workerData } from 'node:worker_threads'
import type { ChildMessage, ParentMessage } from '../../nursery/process/boot-message.ts'
import type { ThreadData } from '../../nursery/process/thread-carrier.ts'
import { exitWhenWritten } from '../root/exit-when-written.ts'

/** The child's end of the IPC channel, in a process or a thread. */
export interface ParentChannel {
  /** Resolves when the message is sent or the parent is gone. */
  send(message: ChildMessage): Promise<void>
  /** Flushes stdout and stderr, and exits the process or thread. */
  exit(code: number): Promise<never>
  /** Whether the child is a thread of its parent's process. */
  readonly isThread: boolean
}

interface ParentEvents {
  onMessage(message: ParentMessage, socket?: Socket): void
  onGone(): void
}

export function openParentChannel(events: ParentEvents): ParentChannel {
  const data = workerData as ThreadData | null
  return data?.greenroomThread === true ? ofThread(events) : ofProcess(events)
}

function ofProcess(events: ParentEvents): ParentChannel {
  // Hide the channel. Libraries that find `process.send` assume a process manager and send messages to it.
  const send = process.send?.bind(process)
  delete process.send
  process.on('message', (message: ParentMessage, socket) => events.onMessage(message, socket as Socket | undefined))
  process.once('disconnect', () => events.onGone())
  const tell = async (message: ChildMessage): Promise<void> =>
    await new Promise<void>((resolve) => {
      if (send === undefined || !process.connected) resolve()
      else send(message, undefined, undefined, () => resolve())
    })
  return {
    isThread: false,
    send: tell,
    exit: async (code) => {
      const unread = [process.stdout, process.stderr].filter(({ writableLength }) => writableLength > 0)
      if (unread.length > 0) await tell({ type: 'writing' })
      return await exitWhenWritten(code, unread)
    },
  }
}

function ofThread(events: ParentEvents): ParentChannel {
  const port = parentPort!
  port.on('message', (message: ParentMessage) => events.onMessage(message))
  port.once('close', () => events.onGone())
  return {
    isThread: true,
    send: async (message) => await Promise.resolve(port.postMessage(message)),
    // A thread's output goes through the main thread, so it always has to be waited for.
    exit: exitWhenWritten,
  }
}
