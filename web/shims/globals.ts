// Node's globals. The bundle imports them into greenroom's own modules, so the page's globals stay as they are.
export { Buffer } from 'buffer/index.js'
export { Float16Array } from './float16.ts'

class AssertionError extends Error {}

export const process = {
  env: {},
  /** Only the error codec calls this, to rebuild an actor's failed assertion. */
  getBuiltinModule: (): object => ({ AssertionError }),
}

interface Timer {
  readonly id: ReturnType<typeof globalThis.setTimeout>
  unref(): Timer
}

export function setTimeout(callback: () => void, ms: number): Timer {
  const timer: Timer = {
    id: globalThis.setTimeout(callback, ms),
    unref: () => {
      // Server-side rendering runs this bundle in Node.
      if (typeof timer.id === 'object') timer.id.unref()
      return timer
    },
  }
  return timer
}

export function clearTimeout(timer: Timer | undefined): void {
  globalThis.clearTimeout(timer?.id)
}

const immediates: (() => void)[] = []
let channel: InstanceType<typeof MessageChannel> | undefined

/** Posts a message, because browsers delay timers: by 4 ms when nested, and up to a minute in a hidden tab. */
export function setImmediate(callback: () => void): void {
  // An open channel would keep a Deno program from ending.
  if ('Deno' in globalThis) return void globalThis.setImmediate(callback)
  immediates.push(callback)
  if (immediates.length > 1) return
  channel ??= new MessageChannel()
  channel.port1.addEventListener('message', runImmediates, { once: true })
  channel.port1.start()
  channel.port2.postMessage(0)
}

function runImmediates(): void {
  // One callback's error must not skip the others.
  for (const callback of immediates.splice(0)) globalThis.queueMicrotask(callback)
}

/** The browser's own function throws when it is called as a method of another object. */
export function queueMicrotask(callback: () => void): void {
  globalThis.queueMicrotask(callback)
}
