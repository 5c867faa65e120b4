import { isPeerId } from '../../discovery/records/signing.ts'
import { areaLog } from '../../node/actor/log.ts'
import { type ActorRef, GreenroomError, InvalidArgument, showActor } from '../../node/errors/errors.ts'
import { checkActorName } from '../../node/input/actor-name.ts'
import * as option from '../../node/input/option-types.ts'
import { type OptionTypes, readOptions, showGiven } from '../../node/input/read-options.ts'
import { unquote } from '../../node/input/unquote.ts'
import { isRights, isSubset, parseRights } from '../../rpc/access/rights.ts'
import { isGuestInvitation, readGuestInvitation } from '../../rpc/guest/guest-invitation.ts'
import { refOf } from '../../nursery/events/observed.ts'
import { unanswered, type Unanswered } from '../../nursery/inspect/ask-all.ts'
import { listWork } from '../../nursery/runtime/unfinished-work.ts'
import {
  type Chain,
  GRANT_PREFIX,
  grantText,
  LATEST_EXPIRY,
  readChain,
  readGrantText,
  signLink,
  type Terms,
} from '../grants/format/chain.ts'
import { MAX_REVOKE_REASON, readRevocation, signRevocation } from '../grants/format/revocation.ts'
import { badGrant } from '../grants/format/signed.ts'
import type { GrantInfo } from '../grants/grant-info.ts'
import type { GrantMeshOptions, GrantOptions, IssuedGrant, RevokeOptions, RevokeResult } from './grant-options.ts'
import { askRoots, type GrantSession, openSession, type RootAnswer } from './grant-session.ts'
import { recordGrant } from '../grants/record-access.ts'
import { type ArgumentsOf } from '../../rpc/functions/define-builtin.ts'
import { GRANT_LIST, GRANT_OFFER, GRANT_REVOKE_GUEST } from '../grants/builtins.ts'

/** Default and longest lifetime. @limit Option, with MAX_GRANT_MS */
const GRANT_MS = 30 * 24 * 3_600_000
const MAX_GRANT_MS = 3_653 * 24 * 3_600_000

const text = option.string()
const REVOKE_OPTIONS: OptionTypes<RevokeOptions> = { mesh: text, reason: option.string(MAX_REVOKE_REASON) }
const GRANT_OPTIONS: OptionTypes<GrantOptions> = {
  mesh: text,
  to: text,
  can: parseRights,
  expiresInMs: option.milliseconds(1, MAX_GRANT_MS),
  at: option.checkedBy(checkActorName),
  from: text,
}

export async function issue(given: GrantOptions): Promise<IssuedGrant> {
  const options = readOptions('issueGrant', given, GRANT_OPTIONS)
  const to = unquote(text(options.to, 'to'))
  if (!isPeerId(to))
    throw new InvalidArgument(
      `${showGiven(to)} is not a peer id: give an actor's id, or the one that 'greenroom can' prints on the holder's machine`,
    )
  const can = parseRights(options.can)
  const session = await openSession(options.mesh)
  const { store } = session
  const at = options.at ?? (options.from === undefined ? rootName(session) : '*')
  const expires = Math.ceil(Date.now() + (options.expiresInMs ?? GRANT_MS))
  const terms: Terms = { mesh: store.mesh, to, at: at === '*' ? null : at, can, expires }
  const chain = readChain(
    options.from === undefined ? signLink(store.machine, terms) : narrow(session, options.from, terms),
  )
  await store.addGrant(chain)
  recordGrant(session.history, 'granted', store.infoOf(chain), session.by)
  return { ...store.infoOf(chain), text: grantText(chain), delivered: await deliver(session, chain) }
}

export async function accept(given: string): Promise<GrantInfo> {
  const chain = readGrantText(text(given, 'a grant'))
  const session = await openSession(chain.mesh)
  const { store, keys, runtime } = session
  checkLive(session, chain)
  const isForHere = chain.to === runtime?.root || keys.some(({ peerId }) => peerId === chain.to)
  if (isForHere) await store.addGrant(chain)
  if (!(await deliver(session, chain)) && !isForHere)
    throw badGrant(`it is for ${chain.to}; ask for one for this machine, ${store.machine.peerId}`)
  return store.infoOf(chain)
}

export async function revoke(given: string, options: RevokeOptions): Promise<RevokeResult> {
  const { mesh, reason = '' } = readOptions('revokeGrant', options, REVOKE_OPTIONS)
  const invitation = isGuestInvitation(text(given, 'a grant')) ? readGuestInvitation(given) : undefined
  const wanted = invitation?.id ?? unquote(given)
  const session = await openSession(mesh)
  const { store, keys, by } = session
  const chains = wanted.includes(GRANT_PREFIX)
    ? [readGrantText(wanted, store.mesh)]
    : [...store.grants.values()].filter(({ id, to }) => id === wanted || to === wanted)
  const revocations = chains.flatMap((chain) => {
    const signer = keys.find(({ peerId }) => chain.links.some((link) => link.by === peerId))
    return signer === undefined ? [] : [readRevocation(signRevocation(signer, chain, reason), store.mesh)]
  })
  // All are stored before the first wait for the network.
  for (const revocation of revocations.filter(({ chain }) => !store.revocations.has(chain.id))) {
    await store.addRevocation(revocation)
    recordGrant(session.history, 'revoked', store.infoOf(revocation.chain), by, reason)
  }
  const offers = revocations.map(({ bytes }): ArgumentsOf<typeof GRANT_OFFER> => ['revocation', bytes])
  let answers: RootAnswer[] = []
  if (chains.length === 0)
    answers = await askRoots(session, GRANT_REVOKE_GUEST, [[wanted, reason, by.name]], { withLost: true })
  else if (offers.length > 0) answers = await askRoots(session, GRANT_OFFER, offers, { withLost: true })
  const revoked = [...revocations.map(({ chain }) => store.infoOf(chain)), ...infosIn(answers)]
  const failed = unanswered(answers)
  if (revoked.length === 0)
    throw unknownGrant(
      (failed.length === 0 ? '' : `nothing was revoked, and ${showFailed(failed)}; `) +
        `nothing that can be revoked from here matches ${showGiven(wanted)}: give a whole id. ` +
        "Revoke a grant on a machine that signed it, and a guest's invitation on its gateway's machine, while the gateway runs",
    )
  const confirmed = answers.flatMap(({ actor, silent }) => (silent === undefined ? [refOf(actor)] : []))
  const unconfirmed = failed.map(({ actor }) => refOf(actor))
  return { revoked, confirmed, unconfirmed }
}

export async function list(options: GrantMeshOptions): Promise<GrantInfo[]> {
  const session = await openSession(readOptions('listGrants', options, { mesh: text }).mesh)
  const { store } = session
  const answers = await askRoots(session, GRANT_LIST, [[]])
  const silent = unanswered(answers).filter(({ isRefused }) => !isRefused)
  if (silent.length > 0) areaLog('nursery').warn(`the list of grants may be incomplete: ${showFailed(silent)}`)
  const all = [...store.grants.values().map((chain) => store.infoOf(chain)), ...infosIn(answers)]
  return [...Map.groupBy(all, ({ id, to }) => `${id} ${to}`).values()]
    .map((copies) => ({ ...copies[0]!, revoked: copies.some(({ revoked }) => revoked) }))
    .sort((a, b) => a.expires - b.expires)
}

export async function machineId(options: GrantMeshOptions): Promise<string> {
  return (await openSession(readOptions('machineId', options, { mesh: text }).mesh)).store.machine.peerId
}

function rootName({ runtime }: GrantSession): string {
  if (runtime === undefined) return '*'
  return runtime.discovery.state.registry.stored(runtime.root)?.record.name ?? runtime.self.name
}

function narrow(session: GrantSession, source: string, terms: Terms): Uint8Array {
  const { store, keys } = session
  const from = source.includes(GRANT_PREFIX) ? readGrantText(source, store.mesh) : store.grants.get(unquote(source))
  const holder = keys.find(({ peerId }) => peerId === from?.to)
  if (from === undefined || holder === undefined)
    throw unknownGrant(`the grant ${showGiven(from?.id ?? source)} is not held here`)
  checkLive(session, from)
  const wider = terms.can.find((right) => !isSubset([right], from.can))
  if (wider !== undefined)
    throw new InvalidArgument(`'${wider}' cannot be passed on: grant ${from.id} allows only ${from.can.join(', ')}`)
  const at = terms.at ?? from.at
  if (from.at !== null && at !== from.at) throw new InvalidArgument(`grant ${from.id} is valid only at '${from.at}'`)
  return signLink(holder, { ...terms, at, expires: Math.min(terms.expires, from.expires) }, from)
}

function checkLive({ store }: GrantSession, chain: Chain): void {
  if (store.isLive(chain)) return
  const how = store.isRevoked(chain) ? 'was revoked' : `expired at ${new Date(chain.expires).toISOString()}`
  throw badGrant(`it ${how}; ask for a new one`)
}

async function deliver(session: GrantSession, { bytes, to }: Chain): Promise<boolean> {
  const answers = await askRoots(session, GRANT_OFFER, [['grant', bytes, to]], { also: to })
  return answers.some(({ value }) => value === true)
}

function showFailed(failed: readonly Unanswered<ActorRef>[]): string {
  return `${listWork(failed.map(({ actor }) => showActor(actor)))} could not be asked (${failed[0]?.silent})`
}

function infosIn(answers: readonly RootAnswer[]): GrantInfo[] {
  return answers.flatMap(({ value }) => (Array.isArray(value) ? value.filter(isInfo) : []))
}

function isInfo(value: unknown): value is GrantInfo {
  const { id, kind, to = '', at, issuer = '', can, expires } = (value ?? {}) as Record<string, unknown>
  const isTime = typeof expires === 'number' && Math.abs(expires) <= LATEST_EXPIRY
  return [id, kind, to, at, issuer].every((field) => typeof field === 'string') && isRights(can) && isTime
}

function unknownGrant(why: string): GreenroomError {
  return new GreenroomError('UNKNOWN_GRANT', `${why}; 'greenroom can' lists the grants`)
}
