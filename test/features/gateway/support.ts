import { invite, type JoinedMesh, joinMesh } from '../../../index.ts'
import type { InviteOptions } from '../../../admin.ts'
import { type Program, startProgram } from '../../support/program.ts'

/** Starts fixtures/office.ts with one shop. Disposing stops it in order. */
export async function startOffice(...gateway: string[]): Promise<Program> {
  const office = await startProgram(new URL('fixtures/office.ts', import.meta.url), { args: gateway })
  office.type('shop')
  await office.waitForLine('shop is open', 30_000)
  return {
    ...office,
    [Symbol.asyncDispose]: async () => {
      office.endInput()
      await office.waitForExit()
    },
  }
}

/** Makes this process a guest under a new invitation. */
export async function joinAsGuest(can: string, options?: InviteOptions): Promise<JoinedMesh & { invitation: string }> {
  const invitation = await invite('market', { can, ...options })
  return { ...(await joinMesh({ join: invitation, name: 'visitor' })), invitation }
}
