import { Ring } from '../../node/async/ring.ts'
import type { ElectorateProblem, Event } from '../core/state/effect.ts'
import { describeError } from '../../node/errors/errors.ts'
import { areaLog } from '../../node/actor/log.ts'
import type { CoreState } from '../core/state/state.ts'
import type { DiscoveryOptions } from './discovery.ts'
import type { LeadershipSnapshot } from './snapshot.ts'

/** Number of recent arbiter changes that an actor keeps. */
const MAX_ARBITER_CHANGES = 32

type EventHandlersOptions = Pick<DiscoveryOptions, 'network' | 'profile' | 'rendezvous'>

/** Reacts to the core's events: logs them and cleans up connections and rendezvous entries. */
export class EventHandlers {
  readonly #state: CoreState
  readonly #options: EventHandlersOptions
  readonly #joined = Promise.withResolvers<void>()
  readonly #left = Promise.withResolvers<void>()
  readonly left: Promise<void> = this.#left.promise
  readonly #log = areaLog('discovery')
  readonly arbiterChanges = new Ring<LeadershipSnapshot>({ maxItems: MAX_ARBITER_CHANGES })

  constructor(state: CoreState, options: EventHandlersOptions) {
    this.#state = state
    this.#options = options
  }

  async joined(): Promise<void> {
    await this.#joined.promise
  }

  handle(event: Event): void {
    if (event.type === 'joined') this.#joined.resolve()
    else if (event.type === 'seedLost' && event.outcome === 'refused') this.#forget(event.peerId)
    else if (event.type === 'down') this.#onDown(event)
    else if (event.type === 'electorate') this.#log.error(describeElectorate(event.problem, event.names))
    else if (event.type === 'arbiter') this.#recordLeader(event)
    else if (event.type === 'left') this.#left.resolve()
    else if (event.type === 'reset')
      this.#log.error(
        'the electors were reset to this machine. If the missing ones still run, a claim now has two holders',
      )
    else if (event.type === 'conflict')
      this.#log.error('another process is running with the identity of this actor: stop one of them')
    this.#log.trace(describe(event))
  }

  /** Aborts the connection to a peer if it is unresponsive. */
  abortIfUnresponsive(peerId: string): void {
    const { network, profile } = this.#options
    if (this.#state.liveness.paused.has(peerId)) return
    if (network.isConnected(peerId)) void network.abortUnresponsive(peerId, profile.dialTimeout)
  }

  #onDown({ record: { peerId, parent }, why }: Event & { readonly type: 'down' }): void {
    // Reading removes the entry of a killed root. A spinning one keeps it, so that the debugger finds its process.
    if (why === 'dead' && parent === undefined) this.#options.rendezvous?.entries().catch(() => {})
    // This fails pending calls. A peer that returns gets a new connection.
    if (why === 'dead' || why === 'subtree') this.abortIfUnresponsive(peerId)
  }

  /** A dead program cannot remove its own entry from the rendezvous. */
  #forget(peerId: string): void {
    this.#options.rendezvous?.forget(peerId).catch((error: unknown) => {
      this.#log.debug(`could not remove a stale rendezvous entry: ${describeError(error)}`)
    })
  }

  #recordLeader({ token }: Event & { readonly type: 'arbiter' }): void {
    const { registry, election } = this.#state
    const arbiter = token && { name: registry.get(token.peerId)?.name ?? '', id: token.peerId }
    this.arbiterChanges.push({ since: Date.now(), term: token?.term ?? election.term, arbiter, provisional: false })
  }
}

function describe(event: Event): string {
  if (event.type === 'arbiter')
    return event.token === null ? 'no arbiter' : `arbiter ${event.token.peerId.slice(-8)} in term ${event.token.term}`
  return 'record' in event && event.record !== undefined ? `${event.type} ${event.record.name}` : event.type
}

/** The log message for an electorate problem. */
function describeElectorate(problem: ElectorateProblem, names: readonly string[]): string {
  const who = names.map((name) => `'${name}'`).join(', ')
  switch (problem) {
    case 'differs':
      return `${who} has a different electorate: give every root of the mesh the same arbiter.quorum`
    case 'doubled':
      return `another root is called ${who} like this elector: give each elector a unique name`
    case 'incomplete':
      return `the electorate is not complete and has no arbiter: it waits for ${who === '' ? 'more electors' : who}; all electors must be online together once`
  }
}
