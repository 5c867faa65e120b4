import { localNetworkAdvice } from '../../node/network/connections/local-network.ts'
import { withPeer } from '../../node/network/connections/multiaddrs.ts'
import { requestJoin, type JoinEndpoint } from '../../node/network/security/join-endpoint.ts'
import { describeError, GreenroomError } from '../../node/errors/errors.ts'
import type { Identity } from '../../node/network/security/identity.ts'
import { areaLog } from '../../node/actor/log.ts'
import * as v from '../../node/input/shapes.ts'
import { decode, encode } from '../../rpc/codec/codec.ts'
import { HeapMeter } from '../../rpc/codec/heap-budget.ts'
import { isSecretRefused } from '../shell/dial-outcome.ts'
import { joinKeyOf, encodeInvitationToken, type Invitation, readInvitationToken } from './invitation-format.ts'
import type { InvitationIssuer, Refusal } from './invitations.ts'
import { type LedgerUpdate, packUpdate, unpackUpdate } from './ledger-messages.ts'
import type { Ledger } from './ledger.ts'
import { givenSecretFile } from './secret-file.ts'

const SECRET_BYTES = 32
const MAX_REFUSAL_CHARACTERS = 1_024
/** Heap bytes of a decoded request. Its sender is not a member yet. */
const MAX_QUESTION_HEAP_BYTES = 16 * 1024
const RENEW = 'renew'
/** The refusal for a member that has missed no rotation. Its handshake failed for another reason, such as a reset. */
const NOT_BEHIND = 'it has no newer secret'

const renewalShape = v.exactTuple({ type: v.oneOf(RENEW), mesh: v.unchecked() })
const answerShape = v.variant('outcome', [
  v.tuple({ outcome: v.oneOf('welcome'), secret: v.copiedBytes(SECRET_BYTES), update: v.unchecked() }),
  v.tuple({ outcome: v.oneOf('refused'), why: v.string }),
])

/** The response to a valid invitation. */
export interface JoinResponse extends LedgerUpdate {
  readonly secret: Uint8Array
}

/**
 * Handles requests at the join endpoint. It sends the mesh secret to joiners with a valid invitation, and to members
 * that missed a rotation and have a former secret.
 */
export function joinRequestHandler(ledger: Ledger, invitations: InvitationIssuer): JoinEndpoint {
  const log = areaLog('discovery')
  const letIn = async (question: unknown, peer: string, key: Uint8Array): Promise<Refusal | undefined> => {
    const ban = ledger.banOf(peer)
    if (ban !== undefined) return `${ban.by.name} has banned ${peer} from the mesh: ${ban.why}`
    const isNewest = Buffer.from(key).equals(joinKeyOf(ledger.newest))
    const renewal = v.tryRead(renewalShape, question)
    if (renewal !== undefined) {
      if (renewal.mesh !== ledger.mesh) return `this is mesh '${ledger.mesh}'`
      if (ledger.mayKnow({ id: peer, hasNewest: false })) return undefined
      if (isNewest) return NOT_BEHIND
      return `it was not known here when the secret of the mesh was changed: ${newInvitationAdvice(ledger.mesh)}`
    }
    const token = readInvitationToken(question)
    if (!isNewest) return 'it is from before the secret of the mesh was changed: ask for a new one'
    return await invitations.admit(token, peer)
  }
  return {
    keys: () => ledger.joinSecrets(Date.now()).map(joinKeyOf),
    answer: async (asked, peer, key) => {
      const question = decode(asked, false, new HeapMeter(MAX_QUESTION_HEAP_BYTES))
      const refusal = await letIn(question, peer, key)
      const what = v.fits(renewalShape, question) ? 'for the newest secret' : 'to join with an invitation'
      log.info(`${peer.slice(-8)} asked ${what}: ${refusal ?? 'admitted'}`)
      if (refusal !== undefined) return encode(['refused', refusal]).slice()
      const { newest, rotation, banEntries: words } = ledger
      return encode(['welcome', newest, packUpdate({ rotation, bans: words })]).slice()
    },
  }
}

/**
 * Exchanges an invitation for the mesh secret.
 *
 * @throws GreenroomError `INVITATION_REFUSED`, or `MESH_UNREACHABLE` when no root answers
 */
export async function redeem(invitation: Invitation, identity: Identity, signal?: AbortSignal): Promise<JoinResponse> {
  const { mesh, addresses, doorKey } = invitation
  let answer: Uint8Array
  try {
    answer = await requestJoin(addresses, identity, doorKey, encodeInvitationToken(invitation), signal)
  } catch (cause) {
    signal?.throwIfAborted()
    throw new GreenroomError(
      'MESH_UNREACHABLE',
      `no root of mesh '${mesh}' admitted this machine at ${addresses.join(', ')}: check that a root is running there ` +
        `(greenroom up), that its port is reachable, and that the invitation is newer than the last secret rotation. ` +
        `If that host is gone, run 'greenroom invite' on another. ${describeError(cause)}${localNetworkAdvice(cause)}`,
      { cause },
    )
  }
  const read = readAnswer(answer, mesh)
  if (typeof read !== 'string') return read
  throw new GreenroomError('INVITATION_REFUSED', `mesh '${mesh}' refused the invitation: ${read}`)
}

/**
 * Asks a root's join endpoint for the newest secret, trying each recent secret as the key.
 *
 * @throws GreenroomError `RENEWAL_REFUSED` when it refuses, `NO_LATER_SECRET` when it seems to have no newer secret,
 *   `DOORS_SHUT` when it accepts none of the keys, `NOBODY_THERE` when it does not answer
 */
export async function renew({
  peer,
  addrs,
  identity,
  ledger,
  signal,
}: {
  readonly peer: string
  readonly addrs: readonly string[]
  readonly identity: Identity
  readonly ledger: Ledger
  readonly signal: AbortSignal
}): Promise<LedgerUpdate> {
  const { mesh } = ledger
  const addresses = addrs.map((address) => withPeer(address, peer))
  const failures: unknown[] = []
  for (const secret of ledger.joinSecrets(Date.now())) {
    const question = encode([RENEW, mesh]).slice()
    const answer = await requestJoin(addresses, identity, joinKeyOf(secret), question, signal).catch(
      (error: unknown) => {
        failures.push(error)
        return undefined
      },
    )
    signal.throwIfAborted()
    if (answer === undefined) continue
    const read = readAnswer(answer, mesh)
    if (typeof read !== 'string') return read
    const message = `${peer.slice(-8)} of mesh '${mesh}' refused to send it: ${read}`
    // A root that accepts only a former secret is behind, or has a concurrent rotation.
    const isBehind = secret === ledger.newest && read !== NOT_BEHIND
    throw new GreenroomError(isBehind ? 'RENEWAL_REFUSED' : 'NO_LATER_SECRET', message)
  }
  const cause = new AggregateError(failures)
  // A root that exited during a handshake only appeared to have another secret.
  if (!isSecretRefused(cause))
    throw new GreenroomError('NOBODY_THERE', `${peer.slice(-8)} does not answer at its join endpoint`, { cause })
  throw new GreenroomError(
    'DOORS_SHUT',
    `${peer.slice(-8)} accepts none of this actor's secrets: if it is in mesh '${mesh}', the secret was changed too long ago, or too often: ${oldSecretAdvice(mesh)}`,
    { cause },
  )
}

/** Advice for the user of this machine, which has missed a rotation. */
export function oldSecretAdvice(mesh: string): string {
  const file = givenSecretFile()
  return file === undefined ? newInvitationAdvice(mesh) : `put one new random secret into ${file} on every member`
}

function newInvitationAdvice(mesh: string): string {
  return `ask a member for a new invitation ('greenroom invite --mesh ${mesh}' there) and use it here ('greenroom join <invitation>')`
}

/** Parses the join endpoint's response. A string is the reason for a refusal. */
function readAnswer(answer: Uint8Array, mesh: string): JoinResponse | string {
  const read = v.tryRead(answerShape, decode(answer))
  if (read?.outcome === 'welcome') return { secret: read.secret, ...unpackUpdate(read.update, mesh, Date.now()) }
  return read?.why.slice(0, MAX_REFUSAL_CHARACTERS) ?? 'its answer is malformed'
}
