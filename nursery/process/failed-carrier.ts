import type { Carrier, CarrierEvents } from './carrier.ts'

/** The carrier of a process or thread that could not be created. It reports the cause and its exit, never synchronously. */
export function failedCarrier(noun: Carrier['noun'], cause: Error | Promise<Error>, events: CarrierEvents): Carrier {
  void Promise.resolve(cause).then((error) => {
    events.onError(error)
    events.onExit('it was not started', null)
  })
  return { pid: undefined, noun, gone: true, send: () => {}, kill: () => false, listen: () => {} }
}
