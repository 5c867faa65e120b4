// `GREENROOM_BANK_SEED` asks for other seeds, such as `7` or `7,8,9`.
import { rm } from 'node:fs/promises'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { whyNoNetwork } from '../../hosts/support/network.ts'
import { INSTALL_MS, newProject, packedTarball } from '../../support/installed.ts'
import { whyNoPostgres } from '../../support/postgres.ts'
import { audit, givenUpEarly, tally } from './support/audit.ts'
import { seeds } from './support/in-mesh.ts'
import { Bank, type Fault, newBankProject } from './support/on-hosts.ts'
import { auditTimers, tallyTimers } from './support/timer-audit.ts'

const reason = whyNoNetwork() ?? whyNoPostgres()
const UNFENCED = new URL('fixtures/unfenced-store.ts', import.meta.url).href
/** Each lone restart exposes only the few commits that wait at that moment, so there are several. */
const FAILOVERS: Fault[] = [
  'fail over',
  'depose a running primary',
  ...Array<Fault>(3).fill('fail over after a restart without the standby'),
]

describe.skipIf(reason !== undefined)(
  `a bank on three hosts${reason === undefined ? '' : `: ${reason}`}`,
  { timeout: 3 * INSTALL_MS },
  () => {
    let bare: string
    let workspace: string

    beforeAll(async () => {
      await packedTarball()
      ;[bare, workspace] = await Promise.all([newProject(), newBankProject()])
    }, 2 * INSTALL_MS)
    afterAll(async () => {
      for (const folder of [bare, workspace]) await rm(folder, { recursive: true, force: true })
    })

    test.each(seeds(1))('loses and doubles nothing, and is linearizable, under every fault (seed %i)', async (seed) => {
      const bank = await Bank.open({ workspace, bare, seed, route: 'a URL with two hosts' })
      await bank.round()
      const { calls, books, timers } = await bank.close()
      const counts = { ...tally(calls, books), ...tallyTimers(timers) }
      console.log(`seed ${seed}: ${bank.happened.join(', ')}\n${JSON.stringify(counts)}`)

      expect(audit(calls, books)).toEqual({})
      expect(auditTimers(timers)).toEqual({})
      expect(givenUpEarly(calls)).toEqual([])
      expect(new Set(bank.happened)).toEqual(new Set(Object.keys(bank.faults)))
      expect(counts['returned']).toBeGreaterThan(calls.length / 2)
      expect(Object.keys(counts)).toEqual(
        expect.arrayContaining(['threw', 'sent', 'timer', 'nested', 'deletes', 'unanswered changes']),
      )
      expect(Object.keys(counts)).toEqual(expect.arrayContaining(['collected', 'retried', 'otherwise', 'parked']))
    })

    test.each(seeds(1))('loses and doubles nothing in failovers behind one address (seed %i)', async (seed) => {
      const bank = await Bank.open({ workspace, bare, seed, route: 'a floating address' })
      await bank.round(FAILOVERS)
      const { calls, books, timers } = await bank.close()
      console.log(`seed ${seed}: ${bank.happened.join(', ')}\n${JSON.stringify(tally(calls, books))}`)

      expect(audit(calls, books)).toEqual({})
      expect(auditTimers(timers)).toEqual({})
      expect(givenUpEarly(calls)).toEqual([])
    })

    test('fails its audit when the store has no revision check', async () => {
      const store = (database: string): string => `${UNFENCED}?store=${encodeURIComponent(database)}`
      const bank = await Bank.open({ workspace, bare, seed: 1, route: 'a floating address', store })
      await bank.round(['cut a host from the others', 'deploy'])
      const { calls, books } = await bank.close()
      expect(Object.keys(audit(calls, books))).toEqual(expect.arrayContaining(['lost', 'not linearizable']))
    })
  },
)
