import { type EventLoopUtilization, monitorEventLoopDelay, performance } from 'node:perf_hooks'

/** How often the event loop's delay is sampled. @limit Internal */
// Kept long, because each sample wakes an idle process.
const SAMPLE_MS = 250
/** The shorter interval used until the second reading, so that a one-off query gets a result soon. */
const FIRST_SAMPLE_MS = 8
/** Milliseconds after the last reading at which measuring stops. */
export const METER_LINGER_MS = 75_000
/** Sampling stops this long after the last request for brief vitals. @limit Internal */
// A dashboard either polls often or has scrolled past the actor.
export const BRIEF_METER_LINGER_MS = 5_000
/** Minimum milliseconds that a reading covers. An earlier request gets the previous reading. */
export const METER_WINDOW_MS = 500
/** The same for the second reading, which is the first to include the event loop's delay. */
export const FIRST_METER_WINDOW_MS = 25

/** How busy this process is. */
export interface ProcessReading {
  readonly cpu: {
    /** Milliseconds of CPU time since the process or thread started. */
    readonly userMs: number
    readonly systemMs: number
    /** Average CPUs in use since the previous reading, or since the start. 1 is one full CPU. */
    readonly share: number
  }
  readonly eventLoop: {
    /** The share of that time in which the event loop was not idle, 0 to 1. */
    readonly utilization: number
    /** Timer delay in milliseconds since the previous reading. Null in the first reading, which starts the sampling. */
    readonly delayMs: { readonly p50: number; readonly p99: number; readonly max: number } | null
  }
}

/** Measures CPU and event loop load on demand. Sampling runs from the first reading until 75 s after the last. */
export class ProcessMeter {
  readonly #cpuUsage: () => NodeJS.CpuUsage
  #delays: ReturnType<typeof monitorEventLoopDelay> | undefined
  #sampleMs = FIRST_SAMPLE_MS
  #end: NodeJS.Timeout | undefined
  #lingerMs = 0
  #at = performance.now()
  #cpu: NodeJS.CpuUsage
  #loop: EventLoopUtilization
  #last: ProcessReading | undefined

  /** @param isThread measure this thread instead of the whole process */
  constructor(isThread: boolean) {
    this.#cpuUsage = isThread ? () => process.threadCpuUsage() : () => process.cpuUsage()
    this.#cpu = this.#cpuUsage()
    this.#loop = performance.eventLoopUtilization()
  }

  /** @param lingerMs keep sampling for at least this long */
  read(lingerMs = METER_LINGER_MS): ProcessReading {
    this.#keepSampling(lingerMs)
    const now = performance.now()
    const overMs = now - this.#at
    if (this.#last !== undefined && overMs < windowAfter(this.#last)) return this.#last
    const cpu = this.#cpuUsage()
    const loop = performance.eventLoopUtilization()
    const used = (cpu.user - this.#cpu.user + cpu.system - this.#cpu.system) / 1_000
    const reading: ProcessReading = {
      cpu: {
        userMs: Math.round(cpu.user / 1_000),
        systemMs: Math.round(cpu.system / 1_000),
        share: overMs > 0 ? rounded(used / overMs) : 0,
      },
      eventLoop: {
        utilization: rounded(performance.eventLoopUtilization(loop, this.#loop).utilization),
        delayMs: this.#last === undefined ? null : this.#readDelays(),
      },
    }
    this.#at = now
    this.#cpu = cpu
    this.#loop = loop
    // Keep an empty histogram running: its first sample needs two timer ticks.
    if (reading.eventLoop.delayMs !== null) this.#measureDelays(SAMPLE_MS)
    this.#last = reading
    return reading
  }

  get isMeasuring(): boolean {
    return this.#delays !== undefined
  }

  close(): void {
    clearTimeout(this.#end)
    this.#lingerMs = 0
    this.#delays?.disable()
    this.#delays = undefined
    this.#last = undefined
  }

  #keepSampling(lingerMs: number): void {
    if (this.#delays === undefined) this.#measureDelays(FIRST_SAMPLE_MS)
    // A short linger time must not cut off a reader that polls rarely.
    if (lingerMs < this.#lingerMs) return
    clearTimeout(this.#end)
    this.#lingerMs = lingerMs
    this.#end = setTimeout(() => this.close(), lingerMs).unref()
  }

  #measureDelays(sampleMs: number): void {
    if (this.#delays !== undefined && this.#sampleMs === sampleMs) {
      this.#delays.reset()
      return
    }
    this.#delays?.disable()
    this.#sampleMs = sampleMs
    this.#delays = monitorEventLoopDelay({ resolution: sampleMs })
    this.#delays.enable()
  }

  /** The histogram holds the times between samples, so the sampling interval is subtracted. */
  #readDelays(): { p50: number; p99: number; max: number } | null {
    const delays = this.#delays
    if (delays === undefined || delays.count === 0) return null
    const ms = (ns: number): number => Math.max(0, Math.round(ns / 1e4 - this.#sampleMs * 100) / 100)
    return { p50: ms(delays.percentile(50)), p99: ms(delays.percentile(99)), max: ms(delays.max) }
  }
}

function windowAfter({ eventLoop }: ProcessReading): number {
  return eventLoop.delayMs === null ? FIRST_METER_WINDOW_MS : METER_WINDOW_MS
}

function rounded(share: number): number {
  return Math.round(share * 1_000) / 1_000
}
