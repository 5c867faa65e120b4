import { areaLog } from '../../node/actor/log.ts'
import { type ActorRef, describeError, GreenroomError } from '../../node/errors/errors.ts'
import * as option from '../../node/input/option-types.ts'
import { MAX_CONNECTIONS } from '../../node/network/libp2p-node.ts'
import { currentScope } from '../../node/scopes/cancel-scope.ts'
import type { ActorRuntime } from '../../nursery/runtime/actor-runtime.ts'
import { EVENT_FLUSH_MS, requesterOf, showRequester } from '../../nursery/runtime/requester.ts'
import type { FaultKind, LinkRule } from './fault.ts'
import { LinkFault, machineTime } from './link-fault.ts'

const rootsType = option.list(option.string(128), MAX_CONNECTIONS)

/** Carries out faults in one actor. Each ends by this actor's own clock, whatever happens to the requester. */
export class FaultInjector {
  readonly #runtime: ActorRuntime
  #links: LinkFault | undefined

  constructor(runtime: ActorRuntime) {
    this.#runtime = runtime
    runtime.atEnd(() => this.#links?.end())
  }

  get linkRule(): LinkRule | undefined {
    return this.#links?.rule
  }

  /**
   * Records a fault on this actor, or the kill of its child, and carries out kills and freezes.
   *
   * @returns whether the requester must go on to send the fault to the roots as a link rule
   */
  async inject(
    peer: string,
    what: FaultKind,
    target: string,
    forMs: number,
    why: string,
    as: unknown,
  ): Promise<boolean> {
    const { self, root, options, children, events, discovery, history } = this.#runtime
    const by = requesterOf(discovery, peer, as)
    const record = ({ name, id }: ActorRef): void =>
      void events.emit({ type: 'act', act: 'fault', what, target: { name, id }, by, why, forMs })
    // A busy actor may read the request after the requester has given up.
    await currentScope().checkpoint()

    if (target !== self.id) {
      const child = children.find(target)
      // The root of another host decides for the actors that run there.
      if (what !== 'kill' || child === undefined || child.host !== undefined)
        throw new GreenroomError('NO_CHILD', `${self.name} has no running child with that peer id on its own host`)
      record(child)
      await child.destroy(showRequester(by), `chaos, ${why}`)
      return false
    }
    if (what === 'kill' && self.id !== root)
      throw new GreenroomError('NOT_KILLED', `${self.name} is a child actor: ask its parent to kill it`)
    record(self)
    // Other hosts need the entry while this one is unreachable.
    if (what !== 'delay') await history?.flush()
    // The timers let the reply and the event leave first.
    if (what === 'kill') setTimeout(() => void this.#die(why), EVENT_FLUSH_MS)
    else if (what === 'freeze' && options.sharesProcess !== true) setTimeout(blockThread, EVENT_FLUSH_MS, forMs)
    else return true
    return false
  }

  /** Applies a link rule from a peer. */
  async disturbLinks(
    peer: string,
    kind: LinkRule['kind'],
    target: string,
    roots: unknown,
    delayMs: number,
    forMs: number,
    sentUntil: number | undefined,
  ): Promise<void> {
    await currentScope().checkpoint()
    const until = (peer === this.#runtime.root ? sentUntil : undefined) ?? machineTime() + forMs
    await this.apply({ kind, target, roots: rootsType(roots, 'roots'), delayMs, until })
  }

  /** Applies a link rule in place of the previous one. A root passes it to its descendants. */
  async apply(rule: LinkRule): Promise<void> {
    if (rule.until === this.linkRule?.until) return
    this.#links?.end()
    this.#links = new LinkFault(this.#runtime, rule)
    await this.#links.start()
  }

  async #die(why: string): Promise<void> {
    const runtime = this.#runtime
    if (runtime.options.sharesProcess !== true) return void process.kill(process.pid, 'SIGKILL')
    try {
      await runtime.network.stop()
      await runtime.stop(`it was killed: chaos, ${why}`)
    } catch (error) {
      areaLog('nursery').warn(`while an actor was killed: ${describeError(error)}`)
    }
  }
}

/** Unlike SIGSTOP, this needs nobody to undo it, and works in threads and on Windows. */
function blockThread(ms: number): void {
  Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, ms)
}
