import { currentActor, expose, sleep } from '../../index.ts'

export function echo(value: unknown): unknown {
  return value
}

/** Waits instead of computing, so that the result does not depend on the number of cores. */
export async function handle(): Promise<void> {
  await sleep(currentActor().statespace['handleMs'] as number)
}

export const replica = expose(import.meta, { echo, handle }, 'replica')
