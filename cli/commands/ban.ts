import { rootsCalled } from '../../discovery/admission/ban-member.ts'
import { currentLedger } from '../../discovery/admission/ledger-keeper.ts'
import { currentActor } from '../../index.ts'
import { type BannedMember, banMember, unbanMember } from '../../admin.ts'
import { EXIT } from '../kit/command-error.ts'
import { checkConfirmed } from '../kit/mesh/check-confirmed.ts'
import { chooseMesh } from '../kit/mesh/choose-mesh.ts'
import { joinKnown } from '../kit/mesh/join-known.ts'
import { withMesh } from '../kit/mesh/with-mesh.ts'
import { openOutput, type Output } from '../kit/output/output.ts'
import type { Column } from '../kit/output/table.ts'
import { shortId, visible } from '../kit/output/text.ts'
import { drawRotation, reportOf, rotateHere } from './rotate.ts'
import type { MembershipOptions } from '../declare/membership.ts'

/** Bans a member, which rotates the secret. Without a member, lists the bans. */
export async function ban(member: string | undefined, options: MembershipOptions['ban']): Promise<number> {
  const { json, reason = '', rotate } = options
  const mesh = chooseMesh(options)
  if (member === undefined) return await listBanned(mesh, json === true)
  const output = openOutput(json === true)
  await using _joined = await joinKnown(mesh)
  if (rotate === true && rootsCalled(member).length === 0) return await rotateWithoutBan(member, mesh, output)
  const { member: banned, others, ...result } = await banMember(member, { reason })
  const rotation = reportOf(mesh, result)
  const { confirmed, unconfirmed } = rotation
  if (output.json) await output.document({ banned, others, confirmed, unconfirmed, rotation })
  else {
    await output.line(`${visible(banned.name) || 'a member'} (${shortId(banned.id)}) is banned from mesh '${mesh}'`)
    if (others.length > 0) await output.line(`also banned, on the same machine: ${others.map(visible).join(', ')}`)
    for (const line of drawRotation(rotation)) await output.line(line)
  }
  await checkConfirmed(mesh, rotation, output)
  return EXIT.done
}

/**
 * A machine that has only run commands has no identity to ban, and the new secret alone keeps it out. The name may also
 * be misspelt, so this says who gets that secret.
 */
async function rotateWithoutBan(member: string, mesh: string, output: Output): Promise<number> {
  const rotation = await rotateHere(mesh, undefined)
  const { ledger } = currentLedger()
  const others = ledger.seen.filter(({ id }) => id !== currentActor().id && ledger.banOf(id) === undefined)
  const remaining = [...new Set(others.map(({ id, name }) => name || id))].toSorted()
  output.note(
    `nobody was banned, because no root is called '${visible(member)}'. A machine that has only run commands needs no ban: the new secret shuts it out`,
  )
  output.note(
    `these roots get the new secret: ${remaining.map(visible).join(', ') || 'none'}. If you meant one of them, ban that one`,
  )
  if (output.json) await output.document({ banned: null, remaining, rotation })
  else for (const line of drawRotation(rotation)) await output.line(line)
  await checkConfirmed(mesh, rotation, output)
  return EXIT.done
}

async function listBanned(mesh: string, json: boolean): Promise<number> {
  return await withMesh({ mesh, json }, async ({ observer }, output) => {
    const banned = await observer.bans()
    if (output.json) await output.document(banned)
    else if (banned.length === 0) output.note(`nobody is banned from mesh '${mesh}'`)
    else await output.table(COLUMNS, banned)
  })
}

export async function unban(member: string, options: MembershipOptions['unban']): Promise<void> {
  const mesh = chooseMesh(options)
  const output = openOutput(options.json === true)
  await using _joined = await joinKnown(mesh)
  const { member: unbanned, confirmed, unconfirmed } = await unbanMember(member)
  if (output.json) await output.document({ unbanned, confirmed, unconfirmed })
  else {
    const who = `${visible(unbanned.name) || 'it'} (${shortId(unbanned.id)})`
    await output.line(`${who} may come back to mesh '${mesh}', by a new invitation`)
  }
  await checkConfirmed(mesh, { confirmed, unconfirmed }, output, unbanned.id)
}

const COLUMNS: readonly Column<BannedMember>[] = [
  { title: 'NAME', cell: ({ name }) => visible(name) },
  { title: 'PEER ID', cell: ({ id }) => id },
  { title: 'SINCE', cell: ({ at }) => new Date(at).toISOString() },
  { title: 'BY', cell: ({ by }) => visible(by.name) },
  { title: 'REASON', cell: ({ why }) => visible(why) },
]
