// What the commands say about the studio's deployments.
import { expect } from 'vitest'
import type { DoctorReport } from '../../cli/commands/doctor.ts'
import { showState } from '../../deploy/status/deployment-rows.ts'
import { startInProcess } from '../cli/support/greenroom.ts'
import { pollSlowly } from '../support/poll-slowly.ts'
import { rows } from './support.ts'

/** Waits for exactly these states. A key is such as `shop@alpha`. */
export async function expectStates(expected: Record<string, string>): Promise<void> {
  const check = async (): Promise<true> => {
    const states = (await rows()).map((row) => [`${row.name}@${row.host.name}`, showState(row)])
    expect(Object.fromEntries(states)).toEqual(expected)
    return true
  }
  await pollSlowly('the states are as expected', check, 40_000)
}

/** The findings of `doctor` about deployments. */
export async function diagnose(): Promise<string[]> {
  const doctor = startInProcess('doctor', '--json', '--mesh', 'studio')
  await doctor.waitForExit(60_000)
  const { findings } = JSON.parse(doctor.stdout.join('\n')) as DoctorReport
  return findings.filter(({ check }) => check === 'deployments').map(({ severity, what }) => `${severity} ${what}`)
}
