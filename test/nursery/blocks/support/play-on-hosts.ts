// Plays the plan of a seed with each root on a host of its own.
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as delay } from 'node:timers/promises'
import { type Machines, startMachines } from '../../../hosts/support/machines.ts'
import { eventually } from '../../../support/eventually.ts'
import { type Program, startProgram } from '../../../support/program.ts'
import { type ActorName, ACTORS } from '../fixtures/plan.ts'
import { record, WITNESS_VARIABLE } from '../fixtures/witness.ts'
import { randomPlan } from './plans.ts'
import { awaitVerdict, PLAY_MS, type Verdict } from './verdict.ts'

const ROOT = new URL('../fixtures/root.ts', import.meta.url)

export async function playOnHosts(seed: number): Promise<Verdict> {
  const plan = randomPlan(seed)
  using machines = startMachines(ACTORS.length)
  const witness = join(machines.directory, 'witness')
  const planFile = join(machines.directory, 'plan.json')
  writeFileSync(witness, '')
  writeFileSync(planFile, JSON.stringify(plan))
  const start = async (name: ActorName, argument: string): Promise<Program> => {
    const host = machines.hosts[ACTORS.indexOf(name)]!
    const env = { ...machines.env(host), [WITNESS_VARIABLE]: witness }
    const args = [name, host.address, argument]
    return await startProgram(ROOT, { command: host.command, env, args })
  }
  const director = await start('director', planFile)
  const steady = await start('steady', await invitationOf('steady', director))
  const victim = await start('victim', await invitationOf('victim', director))
  await director.waitForLine(/^ready$/, PLAY_MS)
  if (plan.killAfterMs !== undefined) {
    await delay(plan.killAfterMs)
    record({ kind: 'killed', actor: 'victim' }, witness)
    victim.kill()
  }
  // The verdict says what has not ended.
  await director.waitForLine(/^played$/, PLAY_MS).catch(() => {})
  const verdict = await awaitVerdict(witness, true)
  await stop([director, steady, victim], machines)
  return verdict
}

async function invitationOf(name: ActorName, director: Program): Promise<string> {
  const line = await director.waitForLine(`${name} greenroom:`, PLAY_MS)
  return line.slice(name.length + 1)
}

async function stop(roots: readonly Program[], { hosts, network }: Machines): Promise<void> {
  for (const root of roots) root.kill()
  await eventually('no process is left', () => hosts.every((host) => network.pidsOn(host).length === 0))
}
