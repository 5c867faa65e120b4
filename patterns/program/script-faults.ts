// Explains failures of a script for which the system only says that something was not found.
import { closeSync, existsSync, openSync, readSync, statSync } from 'node:fs'
import { basename, delimiter, resolve } from 'node:path'
import { fileURLToPath } from 'node:url'
import { visible } from '../../node/actor/safe-text.ts'
import type { RunProcessOptions } from './run-process-types.ts'

/** Linux reads no more of a script's first line. */
const FIRST_LINE_BYTES = 256
const SHELLS = new Set(['sh', 'bash', 'dash', 'ash', 'ksh', 'zsh'])

/** What is wrong with the script that a failed command names, with the cure. Undefined if nothing is, or it is no script. */
export function findScriptFault(
  command: string,
  args: readonly string[],
  { cwd = '.', env }: RunProcessOptions,
): string | undefined {
  try {
    const folder = cwd instanceof URL ? fileURLToPath(cwd) : cwd
    if (SHELLS.has(basename(command))) {
      const file = resolve(folder, args.find((arg) => !arg.startsWith('-')) ?? '')
      return firstLineOf(file).endsWith('\r') ? describeCrlf(file) : undefined
    }
    const searched = command.includes('/') ? [''] : (env?.['PATH'] ?? process.env['PATH'] ?? '').split(delimiter)
    const file = searched.map((one) => resolve(folder, one, command)).find(existsSync)
    return file && faultOfFirstLine(file)
  } catch {
    // It is no file that this user can read. The failure is reported without this hint.
    return undefined
  }
}

function faultOfFirstLine(file: string): string | undefined {
  const line = firstLineOf(file)
  const interpreter = /^#!\s*(\/\S+)/.exec(line)?.[1]
  if (interpreter === undefined) return undefined
  if (line.endsWith('\r')) return describeCrlf(file)
  if (existsSync(interpreter)) return undefined
  return visible(`the interpreter ${interpreter} is missing: install it, or correct the first line of ${file}`)
}

function describeCrlf(file: string): string {
  return `the script ${visible(file)} has Windows line ends (CRLF): save it with LF`
}

function firstLineOf(file: string): string {
  // To read a pipe or a terminal would block.
  if (!statSync(file).isFile()) return ''
  const bytes = Buffer.alloc(FIRST_LINE_BYTES)
  const fd = openSync(file, 'r')
  try {
    return bytes.toString('utf8', 0, readSync(fd, bytes)).split('\n')[0]!
  } finally {
    closeSync(fd)
  }
}
