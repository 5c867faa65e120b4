import { type LogLevel, temporaryLogLevel } from '../../node/actor/log.ts'
import type { ActorProcess } from './actor-process.ts'
import type { Observation } from '../events/observation.ts'

/** An actor's running children, across all its nurseries. */
export class Children {
  /** Called for each new child, hosted ones included. */
  onAdd: ((process: ActorProcess) => void) | undefined
  readonly #all = new Set<ActorProcess>()
  /** Actors hosted for remote owners. This process can stop them, but their owners observe them. */
  readonly #hosted = new Set<ActorProcess>()
  readonly #observation: Observation

  constructor(observation: Observation) {
    this.#observation = observation
  }

  /** Tracks a running child until it exits. */
  add(process: ActorProcess): void {
    this.#all.add(process)
    this.onAdd?.(process)
    const forget = this.#observation.add(process)
    const passing = temporaryLogLevel()
    if (passing !== undefined) process.setLogLevel(passing.level, passing.forMs)
    void process.exited.then(() => {
      this.#all.delete(process)
      forget()
    })
  }

  /** Tracks a hosted actor until it exits. */
  addHosted(process: ActorProcess): void {
    this.#hosted.add(process)
    this.onAdd?.(process)
    void process.exited.then(() => this.#hosted.delete(process))
  }

  list(): ActorProcess[] {
    return [...this.#all, ...this.#hosted]
  }

  /** Finds a child by peer id. */
  find(id: string): ActorProcess | undefined {
    return this.list().find((child) => child.id === id)
  }

  setLogLevel(level: LogLevel, forMs: number | undefined): void {
    for (const child of this.#all) child.setLogLevel(level, forMs)
  }
}
