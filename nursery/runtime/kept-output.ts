import { stripVTControlCharacters } from 'node:util'
import { LogBuffer, MAX_LINE_TEXT } from '../../node/actor/log-buffer.ts'
import { truncate } from '../../node/actor/safe-text.ts'
import { isWanted, type ObserveFilter } from '../events/observed.ts'
import type { OutputListener } from '../process/actor-output.ts'
import type { ActorRuntime } from './actor-runtime.ts'
import { RuntimeState } from './runtime-state.ts'

/** How an entry of an actor's log begins on stderr. Its further lines are indented. */
const LOG_ENTRY = /^\d\d:\d\d:\d\d\.\d{3} [A-Z ]{5} .* \(\w{8}\) /

/**
 * Actor names whose printed lines an owner keeps for `stdio: 'log'`. Beyond that, it drops the name that has been
 * silent longest.
 * @limit Internal
 */
const MAX_KEPT_OUTPUTS = 64

const logged = new RuntimeState<Map<string, KeptOutput>>()

/** The id under which the output of an actor is kept. Displays show its end, which is the id of the actor's parent. */
export function outputId(name: string, parent: string): string {
  return `${name}@${parent}`
}

/** The kept output of an owner's actors that have this name and `stdio: 'log'`. */
export function loggedOutput(runtime: ActorRuntime, name: string, parent: string): KeptOutput {
  const outputs = logged.ensure(runtime, () => new Map())
  const id = outputId(name, parent)
  // The owner's own log has these lines too, if its level allows.
  const output = outputs.get(id) ?? new KeptOutput(runtime, name, parent, 'when named')
  outputs.delete(id)
  outputs.set(id, output)
  for (const [oldest, { close }] of outputs) {
    if (outputs.size <= MAX_KEPT_OUTPUTS) break
    outputs.delete(oldest)
    close()
  }
  return output
}

/** An actor's latest output, which `logs` reads under its name. Its owner keeps it, so it outlasts a crash. */
export class KeptOutput {
  readonly close: () => void
  readonly #lines: LogBuffer
  #isInLogEntry = false

  /** @param shown whether a reader of all logs gets the lines too */
  constructor({ observation }: ActorRuntime, name: string, parent: string, shown: 'always' | 'when named') {
    // Readers count lines by id, so each buffer needs its own.
    const lines = new LogBuffer({ name, id: outputId(name, parent) })
    this.#lines = lines
    const isRead = ({ level, actors, lineActors = actors }: ObserveFilter): boolean =>
      level !== 'silent' && (shown === 'always' || lineActors !== undefined)
    let unread: (() => void) | undefined
    this.close = observation.add({
      ...lines.actor,
      observe(filter) {
        unread?.()
        unread = isRead(filter) ? lines.read((line) => observation.receiveFromChild([{ line }])) : undefined
      },
      recall: async (bounds) =>
        (isRead(bounds) ? lines.recent() : []).map((line) => ({ line })).filter((item) => isWanted(item, bounds)),
    })
  }

  /** Adds an error of the actor that it could not print itself, such as a failed start. */
  writeError(text: string): void {
    this.#lines.write({ at: Date.now(), level: 'error', area: 'nursery', text: truncate(text, MAX_LINE_TEXT) })
  }

  readonly write: OutputListener = (fd, lines) => {
    const [level, area] = fd === 1 ? (['info', 'stdout'] as const) : (['warn', 'stderr'] as const)
    for (const line of lines) {
      const text = stripVTControlCharacters(truncate(line.replace(/\r$/, ''), MAX_LINE_TEXT))
      if (fd === 2) this.#isInLogEntry = LOG_ENTRY.test(text) || (this.#isInLogEntry && text.startsWith('    '))
      // `logs` gets those entries from the actor itself.
      if (fd === 1 || !this.#isInLogEntry) this.#lines.write({ at: Date.now(), level, area, text })
    }
  }
}
