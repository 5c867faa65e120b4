import { join } from 'node:path'
import { expect, test } from 'vitest'
import { failAfter, joinMesh, waitForActor } from '../../../index.ts'
import { rotateSecret } from '../../../admin.ts'
import { expectNothingLeft } from '../../support/expect-nothing-left.ts'
import { deadline } from '../../support/headroom.ts'
import { type Program, startProgram } from '../../support/program.ts'
import { useRuntimeDir } from '../../support/runtime-dir.ts'
import { machines, on, secretOf } from '../../features/joining/support/machines.ts'

const runtime = useRuntimeDir()
expectNothingLeft()

const patiently = { timeout: deadline(25_000) }

interface Rotated {
  readonly member: Program
  readonly epoch: number
  readonly hasNewSecret: () => boolean
}

/** Rotates the secret of a mesh with one other member, whose clock is behind. */
async function rotateAheadOf(minutes: number, check: (rotated: Rotated) => Promise<void>): Promise<void> {
  const [here = '', there = ''] = machines(runtime.path, 2).paths
  await on(here, async () => {
    await using mesh = await joinMesh({ mesh: 'hosts', listen: ['127.0.0.1:0'], profile: 'lan' })
    const member = await startProgram(new URL('fixtures/slow-clock.ts', import.meta.url), {
      args: [String(minutes), mesh.actor.addresses.find((address) => address.includes('/tcp/'))!],
      env: { XDG_RUNTIME_DIR: there, XDG_STATE_HOME: join(there, 'state') },
    })
    await failAfter(deadline(10_000), () => waitForActor('behind'))
    const { epoch } = await rotateSecret()
    await check({ member, epoch, hasNewSecret: () => secretOf(there).equals(secretOf(here)) })
    member.kill('SIGTERM')
    await member.waitForExit()
  })
}

test('a member whose clock is 15 minutes behind takes a new secret', async () => {
  await rotateAheadOf(15, async ({ member, epoch, hasNewSecret }) => {
    expect(await member.waitForLine(/^epoch/)).toBe(`epoch ${epoch}`)
    await expect.poll(hasNewSecret, patiently).toBe(true)
  })
})

test('a member whose clock is three days behind refuses a new secret, with a warning', async () => {
  await rotateAheadOf(3 * 24 * 60, async ({ member, hasNewSecret }) => {
    expect(await member.waitForLine('hours ahead')).toMatch(/WARN.*72 hours ahead.*correct the clocks/)
    expect(member.stdout).toEqual([])
    expect(hasNewSecret()).toBe(false)
  })
})
