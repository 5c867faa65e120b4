// The test's side of fixtures/witness.ts.
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect } from 'vitest'
import { deadline } from '../../support/headroom.ts'
import { GATE_FILE, type StepEvent, WITNESS_FILE } from './fixtures/witness.ts'

/** A silent replica keeps its runs for 30 s. */
export const patiently = { timeout: deadline(45_000), interval: 200 }

export function openGate(folder: string): void {
  writeFileSync(join(folder, GATE_FILE), '')
}

export function readWitness(folder: string): StepEvent[] {
  const lines = readFileSync(join(folder, WITNESS_FILE), { encoding: 'utf8', flag: 'a+' }).split('\n')
  return lines.slice(0, -1).map((line) => JSON.parse(line) as StepEvent)
}

export function beginsOf(folder: string, name: string): StepEvent[] {
  return readWitness(folder).filter(({ type, step }) => type === 'begin' && step === name)
}

/** An unfinished step has kept its idempotency key in the other build. */
export function expectSameIds(events: readonly StepEvent[]): void {
  const steps = Map.groupBy(events, ({ key, step }) => `${key} ${step}`)
  expect([...steps.values()].filter((own) => own.some(({ id }) => id !== own[0]!.id))).toEqual([])
}
