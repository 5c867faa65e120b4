/** What a root has seen of its work. */
interface Work {
  readonly calls: number
  /** The messages of the calls that have failed. */
  readonly failures: readonly string[]
  readonly received: number
  readonly missed: number
}

/** What a root can be told to do. */
export interface RootCommands {
  /** Waits until its registry has exactly these roots. */
  untilRoots(names: readonly string[]): void
  /** The roots that have ever left its registry, each with the time and the cause of its first removal. */
  removed(): [name: string, cause: string][]
  /** Changes its record, which sends one gossip message. */
  setTag(tag: string): void
  /** The gossip messages of discovery that it has written itself, and those that it has got from others. */
  gossip(): { readonly sent: number; readonly received: number }
  subscribe(topic: string): void
  publish(topic: string): void
  /** Waits until it has received this many messages in all, or was told of their loss. */
  untilReceived(count: number): void
  /** Calls the service once. */
  callService(): void
  /** Calls the service and an entity now, and then once in each period. */
  startCalls(periodMs: number): void
  stopCalls(): void
  work(): Work
  /** The CPU time of its process so far, in milliseconds. */
  cpuMs(): number
}
