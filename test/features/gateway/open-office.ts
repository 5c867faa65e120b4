import { invite, type JoinedMesh, joinMesh } from '../../../index.ts'
import type { InviteOptions } from '../../../admin.ts'
import { openTestMesh, type TestActor, type TestActorOptions, type TestMesh } from '../../../testing/index.ts'
import { eventually } from '../../support/eventually.ts'
import { holdNursery } from '../../support/hold-nursery.ts'
import { running, shop } from './fixtures/shop.ts'
import { vault } from './fixtures/vault.ts'

/** A test mesh named `market`, with a root named `office`. */
export interface Office extends AsyncDisposable {
  readonly mesh: TestMesh
  readonly root: TestActor
  openShop(name: string): Promise<void>
  invite(options: InviteOptions): Promise<string>
  /** Makes this process a guest under a new invitation. */
  joinAsGuest(can: string, options?: InviteOptions): Promise<JoinedMesh & { invitation: string }>
}

/** Opens an office with one shop in this process. */
export async function openOffice(gateway: TestActorOptions['gateway'] & {} = true): Promise<Office> {
  const mesh = await openTestMesh({ mesh: 'market' })
  const root = await mesh.startActor('office', { modules: [vault], history: true, stacks: 'mesh', gateway })
  const nursery = await holdNursery(root)
  const office: Office = {
    mesh,
    root,
    openShop: async (name) => {
      await root.act(() => nursery.startActor(name, { modules: [shop, vault], groups: ['shops'] }))
    },
    invite: async (options) => await root.act(() => invite('market', options)),
    joinAsGuest: async (can, options) => {
      const invitation = await office.invite({ can, ...options })
      return { ...(await joinMesh({ join: invitation, name: 'visitor' })), invitation }
    },
    [Symbol.asyncDispose]: async () => await mesh[Symbol.asyncDispose](),
  }
  await office.openShop('shop')
  return office
}

/** Waits for the number of long calls in the shops of this process. */
export async function untilRunning(calls: number): Promise<void> {
  await eventually(`${calls} running calls`, () => running() === calls)
}
