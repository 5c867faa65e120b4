// No caller sees the failure of a timer, so its log line must suffice.
import { readFileSync } from 'node:fs'
import { areaLog } from '../../node/actor/log.ts'
import { RecentCauses } from '../../node/async/recent-causes.ts'
import type { Cancelled } from '../../node/errors/errors.ts'
import type { Kind } from '../kind/kind.ts'
import type { TimerEntry } from '../store/store.ts'
import { sourceOf } from '../store/timer-names.ts'
import { readTimer } from '../store/timer-status.ts'
import { isOutOfAttempts } from './retries.ts'
import { kindOf, retryOf, type Work } from './work.ts'

const declarations = new WeakMap<object, string>()

/** Logs the runs of timers and sends that have not committed. */
export class FailureLog {
  readonly #discards = new RecentCauses()

  /** @param stored the timer after the failure @param place where it threw; by default, where its function is declared */
  failed(work: Work, stored: TimerEntry, delayMs: number, place?: string): void {
    const { attempts, otherwise } = retryOf(work)
    const limit = attempts === Infinity ? '' : ` of ${attempts}`
    const { type, lastError } = readTimer(stored)
    const event = type === 'lacksCode' ? 'cannot run on any replica' : `failed in attempt ${stored.attempts}${limit}`
    const line = (next: string): string => `${describeWork(work, place)} ${event}, ${next}: ${lastError}`
    const log = areaLog('store')
    if (type === 'parked') log.error(line("and is parked until 'greenroom entities retry' or 'drop'"))
    else if (isOutOfAttempts(work, stored)) log.warn(line(`so ${otherwise} runs instead`))
    else log.warn(line(`and is tried again in ${Math.round(delayMs / 100) / 10} s`))
  }

  /** One outage or deploy can discard thousands of runs, so each function and cause is logged only now and then. */
  discarded(work: Work, why: string): void {
    if (!this.#discards.admit(`${work.kind}#${work.functionName} ${why}`)) return
    areaLog('store').warn(`${describeWork(work)} could not commit, and runs again without using an attempt: ${why}`)
  }

  stopped(work: Work, { why }: Cancelled): void {
    areaLog('store').warn(
      `${describeWork(work)} was cut off by this replica's stop (${why}), and runs again without using an attempt: to let it finish, drain for longer`,
    )
  }

  dropped(work: Work): void {
    areaLog('store').warn(`${describeWork(work)} has not committed, because it was dropped or taken over while it ran`)
  }
}

function describeWork(work: Work, place = declarationOf(kindOf(work), work.functionName)): string {
  return `${work.functionName} (${place}), ${describeSource(work.timer)} ${work.kind} ${JSON.stringify(work.key)},`
}

function describeSource(timer: TimerEntry): string {
  const source = sourceOf(timer)
  if (source.type === 'timer') return `the timer ${JSON.stringify(source.name)} of`
  return source.type === 'send' ? 'a send to' : 'a scheduled run of'
}

/** A timeout or a crash has no stack. So this names the kind's file, and the first line that declares or names the function. */
function declarationOf({ meta, functions }: Kind, name: string): string {
  const file = meta.url
    .replace(/[?#].*/, '')
    .split('/')
    .at(-1)!
  const fn = functions.get(name)
  if (fn === undefined) return file
  return declarations.getOrInsertComputed(fn, () => {
    const line = findLine(readLines(meta.url), fn.name || name)
    return line === 0 ? file : `${file}:${line}`
  })
}

/** Counts from 1. Returns 0 if no line has the name. */
function findLine(lines: readonly string[], name: string): number {
  const words = lines.map((line) => ` ${line.replace(/\/\/.*|^\s*\/?\*.*/, '').replaceAll(/[^\p{L}\d_$]+/gu, ' ')} `)
  const find = (text: string): number => words.findIndex((line) => line.includes(` ${text} `)) + 1
  return find(`function ${name}`) || find(`const ${name}`) || find(`async ${name}`) || find(name)
}

function readLines(url: string): string[] {
  try {
    return readFileSync(new URL(url), 'utf8').split('\n')
  } catch {
    // The module is no file, or is gone. The log line then has only its name.
    return []
  }
}
