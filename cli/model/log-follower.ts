import { type MeshObserver, sleep } from '../../index.ts'
import { currentScope } from '../../node/scopes/cancel-scope.ts'
import { describeFailure } from '../command-error.ts'
import { showGap } from '../output/show-event.ts'
import { visible } from '../output/text.ts'
import { type LogRow, MAX_PAGE_LOG_LINES, type Update } from '../dashboard/messages.ts'
import { raceTasks } from './race-tasks.ts'
import { Wakeup } from './wakeup.ts'

/** Milliseconds before a failed log is read again. */
const RETRY_MS = 5_000

/** Follows the log of the actor that one page shows, and keeps the lines that are not sent yet. */
export class LogFollower {
  readonly #onChange: () => void
  readonly #switched = new Wakeup()
  readonly #rootOf: (actor: string) => string | undefined
  #observer: MeshObserver | undefined
  #actor: string | undefined
  #unsent: { actor: string; reset: boolean; lines: LogRow[]; skipped: number } | undefined

  constructor(onChange: () => void, rootOf: (actor: string) => string | undefined) {
    this.#rootOf = rootOf
    this.#onChange = onChange
  }

  follow(observer: MeshObserver | undefined, actor: string | undefined): void {
    if (observer !== this.#observer || actor !== this.#actor) this.#switched.set()
    this.#observer = observer
    this.#actor = actor
  }

  take(): Pick<Update, 'log'> {
    if (this.#unsent === undefined) return {}
    const { skipped, ...log } = this.#unsent
    this.#unsent = undefined
    if (skipped > 0) log.lines.unshift(gap(`${skipped} lines were skipped`, log.lines[0]?.at))
    return { log }
  }

  async run(): Promise<never> {
    const switched = async (): Promise<void> => await this.#switched.wait()
    for (;;) {
      const [observer, actor] = [this.#observer, this.#actor]
      if (observer === undefined || actor === undefined) await switched()
      else await raceTasks(switched, async () => await this.#read(observer, actor))
    }
  }

  async #read(observer: MeshObserver, actor: string): Promise<void> {
    this.#unsent = { actor, reset: true, lines: [], skipped: 0 }
    this.#onChange()
    try {
      let isFirst = true
      const root = this.#rootOf(actor)
      for await (const line of observer.logs({ actors: [actor], recent: MAX_PAGE_LOG_LINES - 1, follow: true })) {
        if (!('text' in line)) {
          // The observer reports the gaps of every tree.
          const tree = line.actor && (this.#rootOf(line.actor.id) ?? line.actor.id)
          if (tree === undefined || tree === (root ?? this.#rootOf(actor))) this.#push(actor, gap(showGap(line)))
          continue
        }
        const { at, level, area, text, seq } = line
        if (isFirst && seq > 1) this.#push(actor, gap(`${seq - 1} earlier lines are not kept`, at))
        isFirst = false
        const lines = (area === 'actor' ? text : `${area}: ${text}`).split('\n')
        this.#push(actor, { at, level, text: lines.map(visible).join('\n') })
      }
    } catch (error) {
      currentScope().throwIfCancelled()
      this.#push(actor, gap(`the log cannot be read: ${describeFailure(error)}`))
    }
    await sleep(RETRY_MS)
  }

  #push(actor: string, line: LogRow): void {
    const unsent = (this.#unsent ??= { actor, reset: false, lines: [], skipped: 0 })
    if (unsent.lines.push(line) > MAX_PAGE_LOG_LINES) {
      unsent.lines.shift()
      unsent.skipped += 1
    }
    this.#onChange()
  }
}

function gap(text: string, at = Date.now()): LogRow {
  return { at, level: 'gap', text }
}
