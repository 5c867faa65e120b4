import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { text } from 'node:stream/consumers'
import { fileURLToPath } from 'node:url'
import { stripVTControlCharacters } from 'node:util'
import { afterEach, beforeEach, describe, expect, test } from 'vitest'
import { InvalidArgument } from '../../../node/errors/errors.ts'
import { CancelScope } from '../../../node/scopes/cancel-scope.ts'
import {
  areaLog,
  getConsoleLog,
  LOG_LEVELS,
  logLevel,
  nameLogs,
  redirectLogs,
  setLogLevel,
} from '../../../node/actor/log.ts'
import { startProgram } from '../../support/program.ts'

let lines: string[] = []
let restore: (() => void) | undefined

beforeEach(() => {
  lines = []
  restore = redirectLogs((line) => lines.push(stripVTControlCharacters(line)))
  nameLogs('donny', '12D3KooWQxabcdefgh', new CancelScope())
})

afterEach(() => {
  restore?.()
  setLogLevel('warn')
})

describe('levels', () => {
  test('the default is warn', () => {
    expect(logLevel()).toBe('warn')
  })

  test.each(LOG_LEVELS)('from %s on, lines of that severity and above are written', (level) => {
    setLogLevel(level)
    const log = areaLog('test')
    for (const severity of ['trace', 'debug', 'info', 'warn', 'error'] as const) log[severity](severity)
    const written = lines.map((line) => line.split(' ').at(-1))
    expect(written).toEqual(LOG_LEVELS.slice(LOG_LEVELS.indexOf(level)).filter((one) => one !== 'silent'))
  })

  test('a level applies to logs created before it was set', () => {
    const log = areaLog('test')
    setLogLevel('trace')
    log.trace('now')
    expect(lines).toHaveLength(1)
  })

  test('an unknown level is refused with the known ones', () => {
    expect(() => setLogLevel('loud' as never)).toThrow(InvalidArgument)
    expect(() => getConsoleLog('loud' as never)).toThrow('use one of trace, debug, info, warn, error, silent')
    expect(logLevel()).toBe('warn')
  })
})

describe('a line', () => {
  test('it carries time, level, actor name, the tail of its id, and the area', () => {
    areaLog('rpc').warn('slow')
    expect(lines[0]).toMatch(/^\d\d:\d\d:\d\d\.\d{3} WARN {2}donny \(abcdefgh\) rpc: slow$/)
  })

  test('details follow the message, errors with their stack', () => {
    areaLog('rpc').error('failed', { port: 1 }, 'why', new RangeError('boom'))
    expect(lines[0]).toContain('failed { port: 1 } why RangeError: boom\n        at ')
  })

  test('no detail makes it throw', () => {
    const cycle: Record<string, unknown> = {}
    cycle['self'] = cycle
    areaLog('rpc').error('odd', 1n, undefined, Symbol('s'), cycle, () => {})
    expect(lines[0]).toContain('odd 1n undefined Symbol(s)')
  })
})

test('getConsoleLog sets the level that children inherit and gives a log to write with', () => {
  const log = getConsoleLog('trace')
  expect(logLevel()).toBe('trace')
  log.trace('lights on')
  expect(lines[0]).toContain('TRACE donny (abcdefgh) console: lights on')
  getConsoleLog()
  expect(logLevel()).toBe('info')
})

describe('DEBUG', () => {
  const fixture = new URL('../fixtures/log-program.ts', import.meta.url)

  async function stderrWith(debug: string | undefined): Promise<readonly string[]> {
    await using program = await startProgram(fixture, { env: { DEBUG: debug, NO_COLOR: '1', FORCE_COLOR: undefined } })
    expect(await program.waitForExit()).toEqual({ code: 0, signal: null })
    expect(program.stdout).toEqual([])
    return program.stderr
  }

  test('greenroom:* enables every area, whatever the level', async () => {
    expect(await stderrWith('greenroom:*')).toEqual([
      expect.stringContaining('DEBUG donny (abcdefgh) rpc: a call'),
      expect.stringContaining('DEBUG donny (abcdefgh) nursery: a child'),
      expect.stringContaining('ERROR donny (abcdefgh) nursery: a failure'),
    ])
  })

  test('greenroom:<area> enables one area', async () => {
    expect(await stderrWith('greenroom:rpc')).toHaveLength(2)
  })

  test('without it only the level counts, and lines go to stderr', async () => {
    expect(await stderrWith(undefined)).toEqual([expect.stringContaining('a failure')])
  })
})

test.each([
  ['log', 0, 'went on, 0 listeners'],
  // whoever writes to it directly gets Node's own answer
  ['directly', 1, ''],
])('a line that stderr rejects is dropped without ending the process: %s', async (write, code, said) => {
  const program = fileURLToPath(new URL('fixtures/write-lines.ts', import.meta.url))
  const child = spawn(process.execPath, [program, write], { stdio: ['ignore', 'pipe', 'pipe'] })
  child.stderr.destroy()
  const [stdout, [exitCode]] = await Promise.all([text(child.stdout), once(child, 'exit')])
  expect([exitCode, stdout]).toEqual([code, said])
})
