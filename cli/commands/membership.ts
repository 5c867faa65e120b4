import { existsSync } from 'node:fs'
import * as greenroom from '../../admin.ts'
import { readInvitation } from '../../discovery/admission/invitation-format.ts'
import { meshDataFolder } from '../../features/code/copies/copy-spec.ts'
import { defaultStore } from '../../durable/store/store-url.ts'
import { givenInvitation } from '../kit/input/given-invitation.ts'
import { readRights } from '../kit/input/read-rights.ts'
import { chooseMesh } from '../kit/mesh/choose-mesh.ts'
import { rememberRoots } from '../kit/mesh/remember-roots.ts'
import { openOutput } from '../kit/output/output.ts'
import { printGuest } from '../kit/output/print-guest.ts'
import { visible } from '../kit/output/text.ts'
import { readGuestInvitation } from '../../rpc/guest/guest-invitation.ts'
import type { MembershipOptions } from '../declare/membership.ts'

/** Prints an invitation, and nothing else, so that it can be piped. */
export async function printInvitation(options: MembershipOptions['invite']): Promise<void> {
  const mesh = chooseMesh(options)
  const { expires, uses, address, can, maxConnections, maxCalls, maxBytesPerSecond } = options
  const output = openOutput(options.json === true)
  const limits = {
    ...(expires === undefined ? {} : { expiresInMs: expires }),
    ...(uses === undefined ? {} : { uses }),
    ...(address === undefined ? {} : { addresses: address }),
    ...(can === undefined ? {} : { can: readRights(can, '--can') }),
    maxConnections,
    maxCalls,
    maxBytesPerSecond,
  }
  const invitation = await greenroom.invite(mesh, limits)
  const guest = can && readGuestInvitation(invitation)
  const until = (guest ?? readInvitation(invitation)).expires!
  if (output.json) return await output.document({ mesh, invitation, ...(guest && { id: guest.id }), expires: until })
  await output.line(invitation)
  const otherEnd = guest
    ? `to end it sooner: greenroom revoke ${guest.id} --mesh ${mesh}`
    : '--expires gives another time'
  output.note(`valid until ${new Date(until).toISOString()}; ${otherEnd}`)
}

export async function joinByInvitation(invitation: string, options: MembershipOptions['join']): Promise<void> {
  const output = openOutput(options.json === true)
  const { mesh, guest } = await greenroom.acceptInvitation(await givenInvitation(invitation))
  if (guest !== undefined) return await printGuest(mesh, guest, output)
  await rememberRoots(mesh)
  if (output.json) await output.document({ mesh })
  else await output.line(`this machine has joined mesh '${mesh}': 'greenroom up --mesh ${mesh}' runs its resident root`)
}

/** @throws GreenroomError `MESH_IN_USE` while other programs of the mesh run here */
export async function leaveMesh(options: MembershipOptions['leave']): Promise<number> {
  const mesh = chooseMesh(options)
  const output = openOutput(options.json === true)
  const left = await greenroom.leaveMesh(mesh)
  const file = defaultStore(mesh).slice('sqlite:'.length)
  const entities = existsSync(file) ? file : undefined
  const data = existsSync(meshDataFolder(mesh)) ? meshDataFolder(mesh) : undefined
  if (output.json) await output.document({ mesh, left, ...(entities && { entities }), ...(data && { data }) })
  else await output.line(left ? `this machine has left mesh '${mesh}'` : `this machine was not in mesh '${mesh}'`)
  if (!output.json && entities !== undefined)
    await output.line(`its entities remain in ${visible(entities)}: 'greenroom entities --mesh ${mesh}' reads them`)
  if (!output.json && data !== undefined)
    await output.line(`the files that its deployments have written remain in ${visible(data)}`)
  return left ? 0 : 1
}
