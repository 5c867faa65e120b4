import type { ActorVitals, DiscoverySnapshot, MemberSnapshot } from '../../observe.ts'
import { ROUTE_ADVICE } from '../../node/network/routes/no-route.ts'
import { releaseTooOld, STOP_OLD_MEMBER } from '../../node/system/release-floor.ts'
import { showMs, visible, showRef } from '../kit/output/text.ts'
import { FEATURE_VIEWS } from '../feature-views/features.ts'
import { type Finding, note, ok, problem, warning } from '../kit/views/finding.ts'

/** Clock skew in milliseconds above which a warning is reported. */
export const MOST_SKEW_MS = 1_000
/** Clock skew that breaks invitation expiry and the ordering of roots by age. */
export const BROKEN_SKEW_MS = 60_000
/** Event loop delay (p99) in milliseconds above which a warning is reported. */
export const MOST_LOOP_LATE_MS = 100
/** Event loop delay at which other roots begin to suspect a root. */
export const BROKEN_LOOP_LATE_MS = 1_000
/** Connections per process at which a warning is reported. */
export const MANY_CONNECTIONS = 800

export interface RootFacts {
  readonly member: MemberSnapshot
  /** Whether it is among this machine's running programs. */
  readonly isHere: boolean
  readonly vitals: ActorVitals | undefined
  readonly silent: string | undefined
  /** Whether it has answered that this machine lacks a right. */
  readonly isRefused: boolean
  readonly rttMs: number | undefined
  /** How far the root's clock is ahead of the local one, and the margin of error, in milliseconds. */
  readonly skew: { readonly ms: number; readonly error: number } | undefined
  /** The result of dialling each of its addresses from here. */
  readonly dials: readonly { readonly address: string; readonly failed: string | undefined }[]
}

export interface MeshFacts {
  readonly snapshot: DiscoverySnapshot
  readonly roots: readonly RootFacts[]
  /** Name of this machine. */
  readonly host: string
  /** Whether this machine joined the mesh instead of founding it. */
  readonly joined: boolean
  /** How many of the mesh's programs run on this machine. */
  readonly programs: number
}

export function judgeMesh(facts: MeshFacts): Finding[] {
  return [
    judgeArbiter(facts),
    judgeIsolation(facts),
    ...facts.roots.flatMap(judgeRoot),
    judgeVersions(facts),
    ...judgeFloor(facts),
    ...judgeSuspicions(facts),
    judgeCounters(facts),
  ].filter((finding) => finding !== undefined)
}

function judgeArbiter({ snapshot: { arbiter, election }, roots }: MeshFacts): Finding {
  if (arbiter === null)
    return problem(
      'arbiter',
      `there is no arbiter, so claims and singletons wait: the highest term is ${election.term}`,
      visible(election.waits ?? "an election takes a few seconds: try again, then check 'greenroom events'"),
    )
  const who = `${showRef(arbiter)} is the arbiter in term ${arbiter.term}`
  const hosts = new Set(roots.flatMap(({ isHere, vitals }) => (vitals === undefined ? [] : `${isHere} ${vitals.host}`)))
  if (election.mode === 'quorum' || election.electors?.length !== 1 || hosts.size < 2) return ok('arbiter', who)
  return note(
    'arbiter',
    `${who}, and its machine is the only elector: if that is lost, claims and singletons wait until it returns`,
    "run a root with a port on three machines; if there are three, their 'join' names only this one, so list them all",
  )
}

/** A machine cut off from the mesh that it joined would pass all other checks. */
function judgeIsolation({ roots, host, joined, programs }: MeshFacts): Finding | undefined {
  // Machines that were made from one image often have one name, so the roots are counted too.
  if (!joined || roots.length > programs || roots.some(({ vitals }) => vitals?.host !== host)) return undefined
  return warning(
    'company',
    'this machine has joined a mesh, but sees no other machine in it',
    "check that another machine is up and reachable; after more than a week offline during which the secret changed, this machine needs a new invitation from 'greenroom invite'",
  )
}

function judgeRoot(root: RootFacts): (Finding | undefined)[] {
  const who = showRef(root.member)
  if (root.isRefused)
    return [
      note(
        'reachability',
        `${who} answers, but was not examined: ${root.silent}`,
        'run this on its machine, or get a grant',
      ),
    ]
  if (root.vitals === undefined && isUndialable(root))
    return [
      note(
        'reachability',
        `${who} was not examined: it has no port for other machines, and did not answer: ${root.silent ?? 'it said nothing'}`,
        `it can call others and place actors. If others must call it, run it without relay: 'off', and ${ROUTE_ADVICE}`,
      ),
    ]
  if (root.vitals === undefined)
    return [
      problem(
        'reachability',
        `${who} does not answer: ${root.silent ?? 'it said nothing'}${root.member.status === 'suspect' ? ', and others suspect it too' : ''}`,
        `it is frozen, overloaded, or cut off: check its process, and whether ${addressOf(root)} can be reached from here`,
      ),
      judgeDials(root),
    ]
  const rtt = root.rttMs === undefined ? '' : ` in ${showMs(root.rttMs)}`
  return [
    ok('reachability', `${who} answers${rtt}`),
    judgeSkew(root),
    judgeLoop(root.vitals, who),
    judgeProbes(root.vitals, who),
    judgeConnections(root.vitals, who),
    ...judgeRoutes(root.vitals, who),
    judgeDials(root),
    ...judgeFeatures(root.member, root.vitals),
  ]
}

function judgeFeatures(root: MemberSnapshot, vitals: ActorVitals): Finding[] {
  return FEATURE_VIEWS.flatMap(({ doctor }) => doctor?.root?.(root, vitals) ?? [])
}

/** Such a root keeps its own connections to its neighbours, which suspect it if it stops answering. */
function isUndialable({ member, isHere }: RootFacts): boolean {
  return !isHere && member.status !== 'suspect' && !member.addresses.some(isOutward)
}

function judgeSkew({ skew, member, vitals }: RootFacts): Finding | undefined {
  if (skew === undefined || vitals === undefined) return undefined
  const off = Math.abs(skew.ms) - skew.error
  if (off <= MOST_SKEW_MS) return ok('clock', `the clock of ${showRef(member)} matches this machine's`)
  const what = `the clock of ${visible(vitals.host)}, where ${showRef(member)} runs, is ${showMs(Math.abs(skew.ms))} ${skew.ms > 0 ? 'ahead of' : 'behind'} the one here`
  const remedy =
    'synchronise the clocks (timedatectl, chrony): the age of roots and the expiry of invitations depend on them'
  return off > BROKEN_SKEW_MS ? problem('clock', what, remedy) : warning('clock', what, remedy)
}

function judgeLoop({ eventLoop, pid, host }: ActorVitals, who: string): Finding | undefined {
  const late = eventLoop.delayMs?.p99
  if (late === undefined) return undefined
  if (late <= MOST_LOOP_LATE_MS) return ok('event loop', `timers of ${who} are ${showMs(late)} late at most`)
  const what = `timers of ${who} are ${showMs(late)} late: its event loop is blocked`
  const remedy = `synchronous work blocks process ${pid} on ${visible(host)}: move it into an actor or a thread of its own; 'greenroom tree' shows what runs`
  return late > BROKEN_LOOP_LATE_MS ? problem('event loop', what, remedy) : warning('event loop', what, remedy)
}

function judgeProbes({ discovery: { stretch, heard } }: ActorVitals, who: string): Finding | undefined {
  if (stretch <= 1 && heard >= 0.5) return undefined
  if (heard >= 0.5)
    return warning(
      'trust',
      `${who} gets answers now, and waits ${stretch.toFixed(1)} times longer than usual before suspecting other roots, because recent probes failed`,
      'check again in a minute; if this persists, its machine is overloaded now and then, or its network loses packets',
    )
  return warning(
    'trust',
    `${who} gets answers to ${Math.round(heard * 100)} % of its probes and waits ${stretch.toFixed(1)} times longer than usual`,
    'its machine is overloaded, or its network loses packets: check both',
  )
}

function judgeConnections({ connections, leftOut }: ActorVitals, who: string): Finding | undefined {
  const count = connections.length + leftOut
  if (count < MANY_CONNECTIONS) return undefined
  return warning(
    'connections',
    `${who} has ${count} connections`,
    "each is an open file: check that its limit ('ulimit -n') is far above that",
  )
}

/** The actors that a root reaches only through a relay, by relay. */
function judgeRoutes({ connections }: ActorVitals, who: string): Finding[] {
  const direct = new Set(connections.filter(({ relayed }) => !relayed).map(({ peer }) => peer.id))
  // A peer without a name is a command, such as this one.
  const relayed = connections.filter(({ peer }) => peer.name !== '' && !direct.has(peer.id))
  const byRelay = Map.groupBy(relayed, ({ relay }) => (relay === undefined ? 'a relay' : showRef(relay)))
  return [...byRelay].map(([relay, carried]) =>
    note(
      'routes',
      `${who} reaches ${[...new Set(carried.map(({ peer }) => showRef(peer)))].join(', ')} through ${relay}`,
      'relayed calls are slower, and fail when the relay stops: for a direct connection, open a port of one end to the other',
    ),
  )
}

function judgeDials({ member, dials, vitals }: RootFacts): Finding | undefined {
  const failed = dials.filter((dial) => dial.failed !== undefined)
  if (failed.length === 0) return undefined
  const shown = failed.map(({ address, failed: why }) => `${visible(address)} (${why ?? ''})`).join(', ')
  const remedy = `open the port in the firewall or the router, or announce only addresses that work: 'greenroom up --announce'`
  if (failed.length === dials.length && vitals === undefined)
    return problem('addresses', `no address that ${showRef(member)} announces is reachable from here: ${shown}`, remedy)
  return note('addresses', `${showRef(member)} announces addresses that are unreachable from here: ${shown}`, remedy)
}

function judgeVersions({ roots }: MeshFacts): Finding | undefined {
  const answering = roots.flatMap(({ vitals }) => (vitals === undefined ? [] : [vitals]))
  const versions = Map.groupBy(answering, (vitals) => vitals.versions.greenroom)
  if (versions.size === 1) return ok('versions', `all roots run greenroom ${[...versions.keys()].join()}`)
  if (versions.size === 0) return undefined
  const shown = [...versions].map(
    ([version, those]) => `${visible(version)} (${those.map(({ name }) => visible(name)).join(', ')})`,
  )
  return warning(
    'versions',
    `roots run different versions of greenroom: ${shown.join('; ')}`,
    'finish the upgrade, so that all roots run one version',
  )
}

function judgeFloor({ snapshot: { tooOld = [] } }: MeshFacts): Finding[] {
  return tooOld.map((root) => problem('versions', releaseTooOld(showRef(root)).message, STOP_OLD_MEMBER))
}

function judgeSuspicions({ snapshot: { suspicions, counts } }: MeshFacts): Finding[] {
  const suspected = suspicions.map(({ accused, by, inMs }) =>
    warning(
      'suspicions',
      `${showRef(accused)} is suspected to be dead by ${by.map(showRef).join(', ')}, and declared dead in ${showMs(inMs)}`,
      'it does not answer them: check its process, its load, and the network between them',
    ),
  )
  if (counts.lost === 0) return suspected
  return [
    ...suspected,
    note(
      'lost',
      `${counts.lost === 1 ? 'a root was' : `${counts.lost} roots were`} declared dead, and ${counts.lost === 1 ? 'is' : 'are'} tried again now and then`,
      "'greenroom events --type down' says which and when: start what should be there, or look at the network to it",
    ),
  ]
}

/** Rejected messages indicate an incompatible or faulty member. */
function judgeCounters({ snapshot: { counters } }: MeshFacts): Finding | undefined {
  const bad = Object.entries(counters).filter(
    ([name, count]) => count > 0 && /^(bad|refused|breach|malformed)/i.test(name),
  )
  if (bad.length === 0) return undefined
  const shown = bad.map(([name, count]) => `${name} ${count}`).join(', ')
  return note(
    'refusals',
    `messages of other members were refused: ${shown}`,
    'a member runs another version or misbehaves: its log at level debug says who',
  )
}

export function isOutward(address: string): boolean {
  return !/^\/(unix|memory)\/|^\/ip4\/127\.|^\/ip6\/::1\//.test(address)
}

function addressOf({ member }: RootFacts): string {
  return visible(
    (member.addresses.find(isOutward) ?? member.addresses[0] ?? 'its address').replace(/\/p2p\/[^/]+$/, ''),
  )
}
