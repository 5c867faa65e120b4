import { rm } from 'node:fs/promises'
import { afterAll, beforeAll, describe, expect } from 'vitest'
import { whyNoNetwork } from '../../../hosts/support/network.ts'
import { INSTALL_MS, newProject, packedTarball } from '../../../support/installed.ts'
import { whyNoPostgres } from '../../../support/postgres.ts'
import { audit, givenUpEarly, tally } from './audit.ts'
import { Bank, type Fault, newBankProject, type Setup } from './on-hosts.ts'
import { auditTimers, extraRuns, tallyTimers } from './timer-audit.ts'

type OpenBank = (setup: Omit<Setup, 'workspace' | 'bare'>) => Promise<Bank>

/** Declares tests that share the installed projects. */
export function describeBankOnHosts(declare: (open: OpenBank) => void): void {
  const reason = whyNoNetwork() ?? whyNoPostgres()
  const note = reason === undefined ? '' : `: ${reason}`
  describe.skipIf(reason !== undefined)(`a bank on three hosts${note}`, { timeout: 3 * INSTALL_MS }, () => {
    let bare: string
    let workspace: string
    beforeAll(async () => {
      await packedTarball()
      ;[bare, workspace] = await Promise.all([newProject(), newBankProject()])
    }, 2 * INSTALL_MS)
    afterAll(async () => {
      for (const folder of [bare, workspace]) await rm(folder, { recursive: true, force: true })
    })
    declare(async (setup) => await Bank.open({ ...setup, workspace, bare }))
  })
}

/** Closes the bank, and expects a clean audit. Returns the number of calls, and what kinds of them took place. */
export async function closeAndAudit(bank: Bank): Promise<{ calls: number; counts: Record<string, number> }> {
  const { calls, books, timers } = await bank.close()
  const counts = { ...tally(calls, books), ...tallyTimers(timers) }
  console.log(`${bank.happened.join(', ')}\n${JSON.stringify(counts)}`)
  expect(audit(calls, books)).toEqual({})
  expect(auditTimers(timers)).toEqual({})
  expect(givenUpEarly(calls)).toEqual([])
  return { calls: calls.length, counts }
}

/** Injects every fault once, and expects a clean audit of a workload that has used every feature. */
export async function expectRightUnderEveryFault(bank: Bank): Promise<void> {
  // A failure of the store or a freeze may repeat a run, so these faults come first.
  await bank.round(['deploy', 'deploy another schedule, to a canary first'])
  expectNoExtraRuns(bank, 'drains and canaries')
  await bank.round(['kill an actor', 'kill a host'])
  expectNoExtraRuns(bank, 'kills')
  await bank.round((Object.keys(bank.faults) as Fault[]).filter((fault) => !bank.happened.includes(fault)))
  const { calls, counts } = await closeAndAudit(bank)
  expect(new Set(bank.happened)).toEqual(new Set(Object.keys(bank.faults)))
  expect(counts['returned']).toBeGreaterThan(calls / 2)
  expect(Object.keys(counts)).toEqual(
    expect.arrayContaining(['threw', 'sent', 'timer', 'nested', 'deletes', 'unanswered changes']),
  )
  expect(Object.keys(counts)).toEqual(expect.arrayContaining(['collected', 'retried', 'otherwise', 'parked']))
}

function expectNoExtraRuns(bank: Bank, faults: Parameters<typeof extraRuns>[1]): void {
  const runs = bank.runs()
  const extra = extraRuns(runs, faults)
  const history = runs.filter(({ id }) => id === extra[0]?.id)
  expect(extra, `under ${faults}: ${JSON.stringify(history)}`).toEqual([])
}
