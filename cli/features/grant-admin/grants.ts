import { printGuest } from '../../kit/output/print-guest.ts'
import { isPeerId } from '../../../discovery/records/signing.ts'
import { acceptGrant, type GrantInfo, issueGrant, listGrants, machineId, revokeGrant } from '../../../admin.ts'
import { unquote } from '../../../node/input/unquote.ts'
import { CommandError, EXIT } from '../../kit/command-error.ts'
import { readInput, readInputLine } from '../../kit/input/read-input.ts'
import { readRights } from '../../kit/input/read-rights.ts'
import { checkConfirmed } from '../../kit/mesh/check-confirmed.ts'
import { openMeshView } from '../../kit/mesh/mesh-view.ts'
import { withMeshName } from '../../kit/mesh/with-mesh.ts'
import type { Output } from '../../kit/output/output.ts'
import { showActor } from '../../kit/output/show-entry.ts'
import type { Column } from '../../kit/output/table.ts'
import { shortId, visible } from '../../kit/output/text.ts'
import { operatorName } from '../../../node/actor/operator-name.ts'
import { checkInvitation } from '../../../features/guest/gateway-link.ts'
import { guestInvitationOf, readJoinTarget } from '../../../discovery/admission/join-target.ts'
import { currentIo } from '../../kit/io.ts'
import type { GrantsOptions } from './declare.ts'

/** Issues a grant and prints its text, or accepts one. */
export async function grant(
  holder: string | undefined,
  rights: readonly string[],
  options: GrantsOptions['grant'],
): Promise<number> {
  const { at, expires, from, accept } = options
  if (accept !== undefined && holder === undefined) {
    const text = accept === '-' ? await (currentIo().stdin.isTTY ? readInputLine() : readInput()) : accept
    return await withMeshName(options, async (_mesh, output) => await printAccepted(await acceptGrant(text), output))
  }
  if (accept !== undefined || holder === undefined || rights.length === 0)
    throw new CommandError(
      'BAD_OPTION',
      EXIT.usage,
      "give a holder and rights, as in greenroom grant ID 'call shop#price', or only --accept",
    )
  const can = readRights(rights, 'a grant')
  return await withMeshName(options, async (mesh, output) => {
    const issued = await issueGrant({
      mesh,
      to: await peerIdOf(mesh, holder),
      can,
      ...(at === undefined ? {} : { at: unquote(at) }),
      ...(expires === undefined ? {} : { expiresInMs: expires }),
      ...(from === undefined ? {} : { from }),
    })
    if (output.json) return await output.document(issued)
    await output.line(issued.text)
    output.note(`issued ${describe(issued)}`)
    output.note(
      issued.delivered
        ? 'the holder has received it'
        : "on the holder's machine, pass that line to 'greenroom grant --accept -'",
    )
  })
}

export async function revoke(given: string, options: GrantsOptions['revoke']): Promise<number> {
  return await withMeshName(options, async (mesh, output) => {
    const reason = options.reason ?? ''
    const { revoked, confirmed, unconfirmed } = await revokeGrant(given, { mesh, reason })
    if (output.json) await output.document({ revoked, confirmed, unconfirmed })
    else for (const info of revoked) await output.line(`revoked ${describe(info)}`)
    await checkConfirmed(mesh, { confirmed: confirmed.map(showActor), unconfirmed: unconfirmed.map(showActor) }, output)
  })
}

export async function can(holder: string | undefined, options: GrantsOptions['can']): Promise<number> {
  return await withMeshName(options, async (mesh, output) => {
    const invitation = holder === undefined ? await guestInvitationOf(readJoinTarget(mesh)) : undefined
    if (invitation !== undefined)
      return await printGuest(mesh, await checkInvitation(invitation, operatorName()), output)
    const machine = await machineId({ mesh })
    const id = holder === undefined ? undefined : await peerIdOf(mesh, holder)
    const grants = (await listGrants({ mesh })).filter(({ to }) => id === undefined || to === id)
    if (output.json) return await output.document({ machine, grants })
    if (id === undefined) await output.line(`this machine's id in mesh '${mesh}': ${machine}`)
    if (grants.length === 0) return output.note('no grants are known here')
    await output.table(columnsFor(machine), grants)
    output.note('grants that other holders have passed on are not listed')
  })
}

async function printAccepted(info: GrantInfo, output: Output): Promise<void> {
  await (output.json ? output.document(info) : output.line(`accepted ${describe(info)}`))
}

async function peerIdOf(mesh: string, given: string): Promise<string> {
  if (isPeerId(unquote(given))) return unquote(given)
  await using meshView = await openMeshView(mesh)
  return meshView.member(given).id
}

function describe({ id, to, can: rights, at, issuer, expires }: GrantInfo): string {
  const where = (at === '*' ? 'all roots' : at) + (issuer === undefined ? '' : ` of machine ${shortId(issuer)}`)
  return visible(
    `${id} for ${to ?? 'guests'}: ${rights.join(', ')} at ${where}, until ${new Date(expires).toISOString()}`,
  )
}

function columnsFor(machine: string): Column<GrantInfo>[] {
  const show = (id = ''): string => (id === machine ? 'this machine' : visible(shortId(id)))
  return [
    { title: 'ID', cell: ({ id }) => visible(id) },
    { title: 'HOLDER', cell: ({ kind, to }) => (kind === 'guest' ? `guest ${show(to)}` : show(to)) },
    { title: 'AT', cell: ({ at, issuer }) => visible(at) + (issuer === undefined ? '' : ` on ${show(issuer)}`) },
    {
      title: 'UNTIL',
      cell: ({ revoked, expires }) =>
        revoked ? 'revoked' : expires <= Date.now() ? 'expired' : new Date(expires).toISOString(),
    },
    { title: 'CAN', cell: ({ can: rights }) => visible(rights.join(', ')) },
  ]
}
