/**
 * Whether the actor's own code listens for SIGTERM, beside greenroom's one listener. The listeners of the common
 * signal-exit package do not count: they do nothing while any other listener exists.
 */
export function hasOwnSigtermHandler(): boolean {
  const emitters = [
    Reflect.get(globalThis, Symbol.for('signal-exit emitter')),
    Reflect.get(process, '__signal_exit_emitter__'),
  ] as ({ readonly count: number } | undefined)[]
  return process.listenerCount('SIGTERM') > emitters.reduce((sum, emitter) => sum + (emitter?.count ?? 0), 1)
}
