import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { eventually } from '../../support/eventually.ts'
import type { Machine } from '../../support/machine.ts'

/** A peer id to ban. */
export const STOLEN = '12D3KooWFW5kYHMgiVPGPunibZzPjDKGkHpc2fJZeLKnEcycKerb'

export const secretOf = (one: Machine): string => readFileSync(join(one.runtime, 'secret'), 'hex')

export async function expectMembers(on: Machine, ...names: string[]): Promise<void> {
  await eventually(`the members are ${names.join()}`, async () => (await on.members()).join() === names.join(), 20_000)
}
