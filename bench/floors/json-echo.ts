// The floor for values: `fork` with its default JSON messages. This file is both ends.
import { fork } from 'node:child_process'
import { once } from 'node:events'
import type { Echoer } from '../subject.ts'
import { answer, type Question } from '../timing/instruments.ts'

/** Starts the answering process, which takes one request at a time. */
export function startJsonEcho(): Echoer & { close(): Promise<void> } {
  const child = fork(import.meta.filename, { execArgv: [] })
  const exited = once(child, 'exit')
  const request = async (message: object): Promise<unknown> => {
    child.send(message)
    return ((await once(child, 'message')) as unknown[])[0]
  }
  return {
    // JSON would write a typed array as an object with a key for each index.
    echo: (value) => request({ value: value instanceof Float64Array ? Array.from(value) : value }),
    ask: async (question) => (await request({ question })) as number,
    close: async () => {
      child.disconnect()
      await exited
    },
  }
}

if (import.meta.main)
  process.on('message', ({ value, question }: { value?: unknown; question?: Question }) => {
    if (question === undefined) process.send?.(value)
    else void answer(question).then((number) => process.send?.(number))
  })
