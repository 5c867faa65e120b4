// Plays the plan of a seed in a test mesh.
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as delay } from 'node:timers/promises'
import { redirectLogs } from '../../../../node/actor/log.ts'
import { openTestMesh } from '../../../../testing/index.ts'
import { within } from '../../../support/within.ts'
import { GROUP, type Plan } from '../fixtures/plan.ts'
import { modules, play } from '../fixtures/program.ts'
import { record, WITNESS_VARIABLE } from '../fixtures/witness.ts'
import { randomPlan } from './plans.ts'
import { awaitVerdict, PLAY_MS, type Verdict } from './verdict.ts'

export async function playInProcess(seed: number, plan: Plan = randomPlan(seed)): Promise<Verdict> {
  using witness = openWitness()
  await using mesh = await openTestMesh({ profile: 'lan' })
  const options = { modules, groups: [GROUP] }
  const director = await mesh.startActor('director', options)
  await mesh.startActor('steady', options)
  const victim = await mesh.startActor('victim', options)
  const ready = Promise.withResolvers<void>()
  const played = director.act(() => play(plan, ready.resolve))
  await Promise.race([ready.promise, played])
  if (plan.killAfterMs !== undefined) {
    await delay(plan.killAfterMs)
    record({ kind: 'killed', actor: 'victim' })
    await victim.die()
  }
  // The verdict says what has not ended.
  await within('the play', played, PLAY_MS).catch((error: unknown) => console.error(error))
  return await awaitVerdict(witness.file, false)
}

function openWitness(): { readonly file: string } & Disposable {
  const directory = mkdtempSync(join(tmpdir(), 'greenroom-blocks-'))
  const file = join(directory, 'witness')
  writeFileSync(file, '')
  process.env[WITNESS_VARIABLE] = file
  const restoreLogs = redirectLogs((line) => record({ kind: 'logged', line }))
  return {
    file,
    [Symbol.dispose]: () => {
      restoreLogs()
      rmSync(directory, { recursive: true })
    },
  }
}
