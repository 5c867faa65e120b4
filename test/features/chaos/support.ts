import { expect } from 'vitest'
import { joinMesh, moveOnAfter, openNursery, waitForActor } from '../../../index.ts'
import { startGreenroom } from '../../cli/support/greenroom.ts'
import { eventually } from '../../support/eventually.ts'
import { ROOT_IS_UP } from '../../support/lines.ts'
import { type Program } from '../../support/program.ts'
import { echo, staff } from './fixtures/staff.ts'

export const STUDIO = { mesh: 'studio', name: 'home', profile: 'lan' } as const
export const UP = 'up --mesh studio --name berlin --listen /ip4/127.0.0.1/tcp/0 --allow-spawn'.split(' ')
export const chaos = (flags: string): string[] => `chaos --mesh studio ${flags}`.split(' ')

export async function up(starting: Promise<Program>): Promise<AsyncDisposable> {
  const peer = await starting
  await peer.waitForLine(ROOT_IS_UP, 30_000)
  return {
    [Symbol.asyncDispose]: async () => {
      peer.kill('SIGTERM')
      await peer.waitForExit()
    },
  }
}

/** Kills the command during a fault on another host, and expects the fault to end by itself. */
export async function expectFaultToUndoItself(kind: 'freeze' | 'partition'): Promise<void> {
  await using _berlin = await up(startGreenroom(...UP, '--allow-chaos'))
  await using _home = await joinMesh({ ...STUDIO, allowChaos: true })
  await openNursery(async (nursery) => {
    const clerk = await nursery.startActor('clerk', { modules: [staff], on: 'berlin' })
    await clerk.run(echo, 'hi')
    // The command may ask either root for the members.
    await waitForActor('clerk')
    const target = kind === 'freeze' ? 'clerk' : 'berlin'
    const command = await startGreenroom(
      ...chaos(`--seed 1 --for 3s --max-fault 10m --kinds ${kind} -w name=${target}`),
    )
    await command.waitForLine(`${kind} ${target}`)
    command.kill()
    await command.waitForExit()
    await eventually('clerk is silent', async () => (await moveOnAfter(300, () => clerk.run(echo, 'hi'))).cancelled)
    expect(await clerk.run(echo, 'hi')).toBe('hi')
    nursery.cancel()
  })
}
