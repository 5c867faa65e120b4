import { sleep } from '../../../index.ts'
import type { LogLine, MemberSnapshot, MeshObserver } from '../../../observe.ts'
import { raceTasks } from '../../../node/async/race-tasks.ts'
import { currentScope } from '../../../node/scopes/cancel-scope.ts'
import { outputId } from '../../../nursery/runtime/kept-output.ts'
import { describeFailure } from '../command-error.ts'
import { showGap } from '../output/show-event.ts'
import { Wakeup } from './wakeup.ts'

/** Maximum log lines kept. The oldest is dropped first. */
const MAX_LOG_LINES = 1_000
/** Milliseconds before a failed log is read again. */
const RETRY_MS = 5_000

/** A log line, or a notice that lines are missing. */
export type ShownLine = LogLine | { readonly missing: string; readonly at: number }

/** The latest lines of an actor's log, oldest first. */
export interface FollowedLog {
  readonly actor: string
  readonly lines: ShownLine[]
  /** Counts the dropped lines too. */
  total: number
}

/** Follows the log and the kept output of the one actor that a view shows. */
export class LogFollower {
  /** Replaced whenever a log is read from its start. */
  log: FollowedLog | undefined
  readonly #onChange: () => void
  readonly #memberOf: (actor: string) => MemberSnapshot | undefined
  readonly #switched = new Wakeup()
  #observer: MeshObserver | undefined

  constructor(onChange: () => void, memberOf: (actor: string) => MemberSnapshot | undefined) {
    this.#onChange = onChange
    this.#memberOf = memberOf
  }

  follow(observer: MeshObserver | undefined, actor: string | undefined): void {
    if (observer === this.#observer && actor === this.log?.actor) return
    this.#observer = observer
    this.log = actor === undefined ? undefined : { actor, lines: [], total: 0 }
    this.#switched.set()
  }

  /** Runs until it is cancelled. */
  async run(): Promise<never> {
    const switched = async (): Promise<void> => await this.#switched.wait()
    await switched()
    for (;;) {
      const [observer, log] = [this.#observer, this.log]
      if (observer === undefined || log === undefined) await switched()
      else await raceTasks(switched, async () => await this.#keepReading(observer, log))
    }
  }

  async #keepReading(observer: MeshObserver, log: FollowedLog): Promise<never> {
    for (let isRetry = false; ; isRetry = true) {
      try {
        for await (const line of this.#read(observer, log.actor)) {
          // The old lines stay until a retry succeeds. It then sends them again.
          if (isRetry && this.log === log) {
            log = { ...log, lines: [], total: 0 }
            this.log = log
          }
          isRetry = false
          this.#push(log, line)
        }
      } catch (error) {
        currentScope().throwIfCancelled()
        if (!isRetry) this.#push(log, { at: Date.now(), missing: `the log cannot be read: ${describeFailure(error)}` })
      }
      await sleep(RETRY_MS)
    }
  }

  async *#read(observer: MeshObserver, actor: string): AsyncGenerator<ShownLine> {
    let isFirst = true
    const { root, name = '', parent = null } = this.#memberOf(actor) ?? {}
    const actors = parent === null ? [actor] : [actor, outputId(name, parent)]
    for await (const line of observer.logs({ actors, recent: MAX_LOG_LINES - 1, follow: true })) {
      if ('text' in line) {
        if (isFirst && line.seq > 1) yield { at: line.at, missing: `${line.seq - 1} earlier lines are not kept` }
        isFirst = false
        yield line
      } else {
        // The observer reports the gaps of every tree.
        const tree = line.actor && (this.#memberOf(line.actor.id)?.root ?? line.actor.id)
        if (tree === undefined || tree === (root ?? this.#memberOf(actor)?.root))
          yield { at: line.at, missing: showGap(line) }
      }
    }
  }

  #push(log: FollowedLog, line: ShownLine): void {
    log.lines.push(line)
    if (log.lines.length > MAX_LOG_LINES) log.lines.shift()
    log.total += 1
    this.#onChange()
  }
}
