import { beforeEach } from 'vitest'
import { eventually } from '../../../support/eventually.ts'
import { control, load, model } from '../fixtures/model.ts'

export const REPLICA = { modules: [model], groups: ['models'], setup: [load, { size: 7 }] } as const
export const SWIFT = { strategy: 'one-for-one', maxRestarts: 100, backoff: { firstMs: 1, maxMs: 1 } } as const

export function useControl(): void {
  beforeEach(() => void Object.assign(control, { waiting: [], early: [], cleaned: [] }))
}

/** Waits until another set-up is running. */
export async function nextSetup(): Promise<(typeof control.waiting)[number]> {
  return (await eventually('a set-up is running', () => control.waiting.shift(), 15_000))!
}

/** Lets the set-up of a start return. */
export async function ready<T>(starting: Promise<T>): Promise<T> {
  const [started] = await Promise.all([starting, nextSetup().then(({ end }) => end('return'))])
  return started
}
