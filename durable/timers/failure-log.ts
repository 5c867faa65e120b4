// No caller sees the failure of a timer, so its log line must suffice.
import { readFileSync } from 'node:fs'
import { areaLog } from '../../node/actor/log.ts'
import type { Kind } from '../entity/kind.ts'
import { TIMER_PREFIX, unescapeText } from '../store/format.ts'
import { lackedCode } from '../store/lacked-code.ts'
import type { TimerEntry } from '../store/store.ts'
import { isParked, scheduledTimeOf } from '../store/timer-status.ts'
import { failuresOf } from './retries.ts'
import { kindOf, type Work } from './work.ts'

const declarations = new WeakMap<object, string>()

/** @param stored the timer after the failure @param place where it threw; by default, where its function is declared */
export function logFailure(work: Work, stored: TimerEntry, delayMs: number, place?: string): void {
  const kind = kindOf(work)
  const { attempts, otherwise } = kind.retryOf(work.functionName)
  const where = place ?? declarationOf(kind, work.functionName)
  const subject = `${work.functionName} (${where}), ${describeSource(stored)} ${work.kind} ${JSON.stringify(work.key)},`
  const limit = attempts === Infinity ? '' : ` of ${attempts}`
  const event = lackedCode(stored) ? 'cannot run on any replica' : `failed in attempt ${stored.attempts}${limit}`
  const line = (next: string): string => `${subject} ${event}, ${next}: ${stored.error}`
  const log = areaLog('store')
  if (isParked(stored)) log.error(line("and is parked until 'greenroom entities retry' or 'drop'"))
  else if (failuresOf(stored) >= attempts) log.warn(line(`so ${otherwise} runs instead`))
  else log.warn(line(`and is tried again in ${Math.round(delayMs / 100) / 10} s`))
}

function describeSource(timer: TimerEntry): string {
  if (timer.name.startsWith(TIMER_PREFIX))
    return `the timer ${JSON.stringify(unescapeText(timer.name.slice(TIMER_PREFIX.length)))} of`
  return scheduledTimeOf(timer) === undefined ? 'a send to' : 'a scheduled run of'
}

/** A timeout or a crash has no stack. So this names the kind's file, and the first line that declares or names the function. */
function declarationOf({ meta, functions }: Kind, name: string): string {
  const file = meta.url
    .replace(/[?#].*/, '')
    .split('/')
    .at(-1)!
  const fn = functions.get(name)
  if (fn === undefined) return file
  if (!declarations.has(fn)) {
    const line = findLine(readLines(meta.url), fn.name || name)
    declarations.set(fn, line === 0 ? file : `${file}:${line}`)
  }
  return declarations.get(fn)!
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
