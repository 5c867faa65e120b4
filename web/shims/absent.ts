// What a page lacks: Node streams, a history, an actor's log and control of the garbage collector.

/** Used only with `instanceof`. */
export class Readable {}

export function causeToSend(): undefined {}

export function areaLog(): Console {
  return console
}

export function noteBuffer(): void {}
