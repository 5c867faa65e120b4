import { inspect, styleText } from 'node:util'
import debug from 'debug'
import { type CallRef, type CancelScope, currentScope } from '../scopes/cancel-scope.ts'
import { InvalidArgument, showActor } from '../errors/errors.ts'
import { escapeLogText, truncate, visible } from './safe-text.ts'
import { withPriority } from './journal.ts'
import { LogBuffer, MAX_LINE_TEXT } from './log-buffer.ts'
import { PerActor } from '../scopes/per-actor.ts'
import { isError, isSuppressed, thrownInOrder } from '../errors/is-error.ts'
import { showGiven } from '../input/read-options.ts'
import { withoutHiddenValues } from '../errors/hidden-values.ts'

/** From most to least verbose. */
export const LOG_LEVELS = ['trace', 'debug', 'info', 'warn', 'error', 'silent'] as const
/** The lowest severity that is logged, or `silent` for none. */
export type LogLevel = (typeof LOG_LEVELS)[number]
type Severity = Exclude<LogLevel, 'silent'>
/** Longest temporary log level. @limit Option */
export const MAX_LEVEL_MS = 24 * 60 * 60 * 1_000

/** Writes lines that carry time, level, actor name, id and area. */
export type Log = { readonly [L in Severity]: (message: string, ...details: unknown[]) => void }

const COLOURS = { trace: 'gray', debug: 'cyan', info: 'green', warn: 'yellow', error: 'red' } as const
let threshold = LOG_LEVELS.indexOf('warn')
/** The level to restore when a temporary level expires. */
let restore: { readonly level: LogLevel; readonly timer: NodeJS.Timeout; readonly until: number } | undefined
const buffers = new PerActor<LogBuffer>()
/** Used while the process is not an actor. */
const defaultBuffer = new LogBuffer({ name: 'greenroom', id: '' })
let write: (line: string, level: Severity) => void = writeToStderr

/** Labels later log lines with the actor that owns `scope`, and returns the buffer that stores them. */
export function nameLogs(name: string, id: string, scope: CancelScope): LogBuffer {
  const buffer = new LogBuffer({ name, id })
  buffers.set(buffer, scope)
  return buffer
}

/**
 * Sets the lowest level that is logged. The initial level is `warn`.
 *
 * @param forMs restores the previous level after 1 to 86,400,000 ms; by default the change is permanent
 * @throws InvalidArgument on an unknown level or an invalid duration
 */
export function setLogLevel(level: LogLevel, forMs?: number): void {
  checkLogLevel(level)
  checkLevelMs(forMs)
  const before = permanentLogLevel()
  clearTimeout(restore?.timer)
  threshold = LOG_LEVELS.indexOf(level)
  restore = undefined
  if (forMs === undefined) return
  const timer = setTimeout(() => setLogLevel(before), forMs).unref()
  restore = { level: before, timer, until: Date.now() + forMs }
}

/** @throws InvalidArgument when the duration of a temporary level is out of range */
export function checkLevelMs(forMs: number | undefined): void {
  if (forMs !== undefined && !(Number.isInteger(forMs) && forMs >= 1 && forMs <= MAX_LEVEL_MS))
    throw new InvalidArgument(`a temporary log level must last 1 to ${MAX_LEVEL_MS} ms, got ${showGiven(forMs)}`)
}

/** The log level, ignoring any temporary one. */
export function permanentLogLevel(): LogLevel {
  return restore?.level ?? logLevel()
}

/** The temporary level, if any, and its remaining milliseconds. */
export function temporaryLogLevel(): { readonly level: LogLevel; readonly forMs: number } | undefined {
  return restore === undefined ? undefined : { level: logLevel(), forMs: Math.max(1, restore.until - Date.now()) }
}

/** @throws InvalidArgument on an unknown level */
export function checkLogLevel(level: LogLevel): void {
  if (!LOG_LEVELS.includes(level))
    throw new InvalidArgument(`log level ${showGiven(level)} is unknown: use one of ${LOG_LEVELS.join(', ')}`)
}

/** The current log level, which new children inherit. */
export function logLevel(): LogLevel {
  return LOG_LEVELS[threshold] ?? 'warn'
}

/** Sends log lines to `sink` instead of stderr. Returns a function that undoes this. */
export function redirectLogs(sink: (line: string) => void): () => void {
  const before = write
  write = (line) => sink(line)
  return () => {
    write = before
  }
}

/** Returns a logger for one area. It follows the process's level; `DEBUG=greenroom:<area>` enables all levels. */
export function areaLog(area: string): Log {
  const at = (level: Severity) => {
    const rank = LOG_LEVELS.indexOf(level)
    return (message: string, ...details: unknown[]): void => {
      if (rank >= threshold || debug.enabled(`greenroom:${area}`)) emit(level, area, message, details)
    }
  }
  return { trace: at('trace'), debug: at('debug'), info: at('info'), warn: at('warn'), error: at('error') }
}

/** Ends a warning that a busy machine alone can cause, so that readers of the log can filter it. */
export const SLOW_CODE = '[SLOW]'

/** Warns that something has not ended or answered in time. The line ends with {@link SLOW_CODE}. */
export function warnOfSlowness(area: string, message: string): void {
  areaLog(area).warn(`${message} ${SLOW_CODE}`)
}

/** Logs at `info`, but also at the default level `warn`. It is for progress that the user waits for. */
export function logProgress(area: string, message: string): void {
  if (threshold <= LOG_LEVELS.indexOf('warn')) emit('info', area, message, [])
}

/**
 * Sets this process's log level and returns a logger that writes to stderr. Children inherit the level.
 *
 * @param level one of `trace`, `debug`, `info`, `warn`, `error`, `silent`; default `info`
 * @throws InvalidArgument on an unknown level
 * @example
 * ```ts
 * const log = getConsoleLog('trace')
 * log.info('lights on')
 * ```
 */
export function getConsoleLog(level: LogLevel = 'info'): Log {
  setLogLevel(level)
  return areaLog('console')
}

function emit(level: Severity, area: string, message: string, details: readonly unknown[]): void {
  const at = Date.now()
  const buffer = buffers.current ?? defaultBuffer
  const { actor } = buffer
  const { call } = currentScope()
  const text = withoutHiddenValues([message, ...details.map(show)].join(' '))
  buffer.write({ at, level, area, text: truncate(text, MAX_LINE_TEXT), ...(call === undefined ? {} : { call }) })
  const time = new Date(at).toISOString().slice(11, 23)
  const word = styleText(COLOURS[level], level.toUpperCase().padEnd(5), { stream: process.stderr })
  const source = `${showActor(actor)} ${area}${showCall(call)}`
  write(`${time} ${word} ${visible(source)}: ${escapeLogText(text)}`, level)
}

function showCall(call: CallRef | undefined): string {
  return call === undefined ? '' : ` [${call.id}]`
}

function show(detail: unknown): string {
  if (isSuppressed(detail)) return thrownInOrder(detail).map(show).join('\nthen ')
  if (isError(detail)) return detail.stack ?? String(detail)
  return typeof detail === 'string'
    ? detail
    : inspect(detail, { depth: 4, compact: true, breakLength: Number.POSITIVE_INFINITY })
}

/** Pending writes to stderr. */
let writing = 0
const ignore = (): void => {}

/** Drops the line if the pipe is closed or the disk is full, because logging must not crash a program. */
function writeToStderr(line: string, level: Severity): void {
  const { stderr } = process
  if (writing++ === 0) stderr.on('error', ignore)
  const written = (): void => {
    if (--writing === 0) stderr.off('error', ignore)
  }
  // The error event follows the callback.
  stderr.write(`${withPriority(level, line)}\n`, () => setImmediate(written))
}
