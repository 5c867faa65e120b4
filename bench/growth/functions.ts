import { type Context, expose, type Portal, sleep } from '../../index.ts'

export const FOREVER_MS = 600_000

export function echo<T>(value: T): T {
  return value
}

export async function hang(): Promise<void> {
  await sleep(FOREVER_MS)
}

export async function* count(items: number): AsyncGenerator<number> {
  for (let i = 0; i < items; i++) yield i
}

/** Yields once, and then waits for its cancel. */
export async function* stall(): AsyncGenerator<void> {
  yield
  await hang()
}

export async function mirror(context: Context<number, number>): Promise<void> {
  context.started()
  for await (const item of context.stream()) await context.stream().send(item)
}

export async function callBack(portal: Portal): Promise<void> {
  await portal.run(echo, 0)
}

export const functions = expose(import.meta, { echo, hang, count, stall, mirror, callBack }, 'growth')
