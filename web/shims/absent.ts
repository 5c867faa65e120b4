// What a page lacks: Node streams, a history, an actor's log, its list of waits, users to act for,
// portals to lend, and control of the garbage collector.

/** Used only with `instanceof`. */
export class Readable {}

export function destroyable(): void {}

/** A page sends too few records to pay for the code that compiles their walks. */
export class RecordWalks {
  get(): undefined {}
}

export function compileShape(): undefined {}

/** The same holds for the shortcut past the codec. */
export class LaneFrameReader {
  readResult(): void {}
  readChunk(): void {}
}

/** A page copies a large buffer once more instead. */
export function withTrailingBytes(): undefined {}

/** A page makes too few calls to strain the garbage collector. */
export const TransientMap: MapConstructor = Map

/** A page's pings detect a stalled gateway. */
export const FRAME_TIMEOUT_MS = 0
export function watchStall(): void {}
export function unwatchStall(): void {}

export function isPortal(): false {
  return false
}

export function lendPortals(): void {}

export const LOAN_OVER = ''

export function actingUser(): undefined {}

export function withUser(functionId: string): string {
  return functionId
}

/** A page has no records, which tell a peer's release. */
export function checkReadable(): void {}

/** A page has no `detach`. */
export function adviseDetach(): void {}

/** A page's libp2p is bundled with it. */
export function warnMissing(): void {}

export function causeToSend(): undefined {}

export function areaLog(): Console {
  return console
}

export const SLOW_CODE = '[SLOW]'

export function logProgress(): void {}

export function describeSource(): object {
  return {}
}

export function describeId(): object {
  return {}
}

export function noteId<T>(thrown: T): T {
  return thrown
}

export function aboutRequest<T>(error: T): T {
  return error
}

export function noteSource(): void {}

export function noteBuffer(): void {}

export function beginWait(what: string): { readonly what: string } {
  return { what }
}

export function endWait(): void {}

/** Browsers do not tell. This is the usual limit of a tab. */
export function heapSize(): number {
  return 2 ** 31
}

export function heapRoom(): number {
  return 0
}

/** Only a lane to a member refuses an old release. */
export function releaseTooOld(): void {}
