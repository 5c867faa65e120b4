import { stripVTControlCharacters } from 'node:util'
import { LogBuffer, MAX_LINE_TEXT } from '../../node/actor/log-buffer.ts'
import { truncate } from '../../node/actor/safe-text.ts'
import { isWanted } from '../../nursery/events/observed.ts'
import type { OutputListener } from '../../nursery/process/actor-output.ts'
import type { ActorRuntime } from '../../nursery/runtime/actor-runtime.ts'

/** How an entry of an actor's log begins on stderr. Its further lines are indented. */
const LOG_ENTRY = /^\d\d:\d\d:\d\d\.\d{3} [A-Z ]{5} .* \(\w{8}\) /

/** A deployment's latest output, which `logs` reads under its name. The root keeps it, so it outlasts a crash. */
export class DeployedOutput {
  readonly close: () => void
  readonly #lines: LogBuffer
  #isInLogEntry = false

  constructor({ self, observation }: ActorRuntime, name: string) {
    // Readers count lines by id, so each buffer needs its own. Displays show its end, which is the host's.
    const lines = (this.#lines = new LogBuffer({ name, id: `${name}@${self.id}` }))
    let unread: (() => void) | undefined
    this.close = observation.add({
      ...lines.actor,
      observe({ level }) {
        unread?.()
        unread = level === 'silent' ? undefined : lines.read((line) => observation.receiveFromChild([{ line }]))
      },
      recall: async (bounds) =>
        lines
          .recent()
          .map((line) => ({ line }))
          .filter((item) => isWanted(item, bounds)),
    })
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
