import { mkdirSync, writeFileSync } from 'node:fs'
import { dirname } from 'node:path'
import { PassThrough } from 'node:stream'
import { setImmediate as nextTurn } from 'node:timers/promises'
import { afterEach, describe, expect, test, vi } from 'vitest'
import { chooseMesh } from '../../../cli/kit/mesh/choose-mesh.ts'
import { contextsFile } from '../../../cli/kit/mesh/contexts.ts'
import { withoutInvitations } from '../../../cli/kit/input/given-invitation.ts'
import { readInputLine, readValue } from '../../../cli/kit/input/read-input.ts'
import { readCount, readPort, readWords } from '../../../cli/kit/input/read-option.ts'
import { readRights } from '../../../cli/kit/input/read-rights.ts'
import { readWhere } from '../../../cli/kit/input/where.ts'
import { greenroomCommand } from '../../../cli/program.ts'
import { invitationLine } from '../../../node/input/find-invitation.ts'
import { makeRuntimeDir } from '../../support/runtime-dir.ts'

const utf16 = (text: string): Buffer => Buffer.from(`\uFEFF${text}`, 'utf16le')

afterEach(() => void vi.restoreAllMocks())

describe('JSON arguments', () => {
  test.each<[string, unknown]>([
    ['9007199254740991', 9007199254740991],
    ['10000000000000000', 1e16],
    ['1152921504606846976', 2n ** 60n],
    ['{"ids": [-18014398509481985, 18014398509481985.0]}', { ids: [-18014398509481985n, 18014398509481985n] }],
    ['["18014398509481985", 0.5000000000000000, 1e30]', ['18014398509481985', 0.5, 1e30]],
    ['\uFEFF7\r', 7],
  ])('%j keeps its value', (text, value) => {
    expect(readValue(text, 'it')).toEqual(value)
  })

  test.each([
    ['[1, 2,]', /unexpected \] at line 1, column 7.*remove the comma/s],
    ['{\r\n  "a": True\r\n}', /unexpected T at line 2, column 8/],
    ['{“a”: 1}', /column 2.*straight double quotes/s],
    ['{a: 1}', /column 2.*the shell/s],
    ['"C:\\Users"', /column 5.*backslash/s],
    ['[1,\u00A02]', /unexpected U\+00A0/],
    ['{"a": [null, -1.5e3, "\\u00e9"\n', /unexpected end at line 1, column 30/],
    ['// note\n{}', /no comments/],
    ['[NaN]', /true, false and null/],
    ['{} {}', /column 4/],
    ['nobody', /as in '"nobody"'/],
    [' ', /it is empty/],
  ])('the mistake in %j is located', (text, message) => {
    expect(() => readValue(text, 'it')).toThrow(message)
  })
})

test('--where tolerates spaces and quotes, and refuses an unknown status', () => {
  for (const text of [' tag = a b , status = up\r', 'tag="a b" status==up', 'Tag=a b STATUS=Up', "'tag=a b,status=up'"])
    expect(readWhere(text).flat()).toEqual(['tag', 'a b', 'status', 'up'])
  expect(readWhere('tag="a,b",tag= name=x').flat()).toEqual(['tag', 'a,b', 'tag', 'name=x'])
  expect(() => readWhere('status=running')).toThrow("status 'running' is unknown: use one of up, leaving, suspect")
  expect(() => readWhere('tag != a')).toThrow('is not a valid condition')
})

test('numbers may be grouped, and a port may have its colon', () => {
  expect(['1,000', '1_000', '1000'].map(readCount)).toEqual([1_000, 1_000, 1_000])
  for (const text of ['1,5', '1.000', '0,100']) expect(() => readCount(text)).toThrow('whole number')
  expect(readPort(':4001')).toBe(4001)
})

test('a comma separates values and targets, except inside double quotes', () => {
  for (const text of ['a,b', ' a , b,', "'a,b'", '"a", "b"']) expect(readWords(text)).toEqual(['a', 'b'])
  expect(readWords('"a,b",c', ['z'])).toEqual(['z', 'a,b', 'c'])
  expect(() => readWords(',')).toThrow('at least one value')
  expect(readRights(['subscribe a,b', "'call shop#a,shop#b'", 'publish "a,b",see'], '--can')).toEqual([
    'subscribe a',
    'subscribe b',
    'call shop#a',
    'call shop#b',
    'publish a,b',
    'see',
  ])
})

describe('every subcommand', () => {
  const declared = greenroomCommand()
    .commands.flatMap((command) => [command, ...command.commands])
    .flatMap(({ options, registeredArguments }) => [...options, ...registeredArguments])

  test('takes its fixed choices in capitals', () => {
    const fixed = declared.filter(({ argChoices }) => argChoices !== undefined)
    expect(fixed.length).toBeGreaterThan(8)
    for (const one of fixed)
      for (const choice of one.argChoices!)
        expect([one.parseArg!<unknown>(choice.toUpperCase(), undefined)].flat()).toEqual([choice])
  })

  test('splits a list at commas, unless its entries may hold them', () => {
    // Actors, hosts and rights are split once the names and verbs are known.
    const whole = ['actor', 'peer', 'on', 'can', 'rights', 'json', 'args', 'message', 'module', 'command']
    for (const one of declared.filter((each) => each.variadic && !whole.includes(each.name())))
      expect([one.name(), one.parseArg?.<unknown>('up,down', undefined)]).toEqual([one.name(), ['up', 'down']])
  })
})

describe('an invitation', () => {
  const line = invitationLine(Buffer.alloc(200, 'bytes'))
  const wrapped = line.match(/.{1,60}/g)!

  test.each([
    ['in UTF-16', utf16(`${line}\r\n`)],
    ['in a JSON document', Buffer.from(JSON.stringify({ mesh: 'a', invitation: line }, null, 2))],
    ['in a quoted Latin-1 mail', Buffer.from(`Grüße,\r\n> ${wrapped.join('\r\n> ')}\r\n-- \r\nops\r\n`, 'latin1')],
    ['in quoted-printable', Buffer.from(`${wrapped.join('=\n')}\n`)],
  ])('is read %s from an input that stays open', async (_, bytes) => {
    const stdin = new PassThrough()
    vi.spyOn(process, 'stdin', 'get').mockReturnValue(stdin as never)
    const read = readInputLine()
    for (let at = 0; at < bytes.length && !stdin.destroyed; at += 7) {
      stdin.write(bytes.subarray(at, at + 7))
      await nextTurn()
    }
    expect(await read).toBe(line)
  })

  test('is refused in UTF-16 without a byte order mark', async () => {
    vi.spyOn(process, 'stdin', 'get').mockReturnValue(new PassThrough().end(line, 'utf16le') as never)
    await expect(readInputLine()).rejects.toThrow('like UTF-16 without a byte order mark: save it')
  })

  test('is hidden from the command line, unlike a host named greenroom', () => {
    expect(withoutInvitations([`"${line}"`, `--join='${line}'`, 'greenroom:4001'])).toEqual([
      '-',
      '--join=-',
      'greenroom:4001',
    ])
  })
})

test('the contexts file and variables are read as Windows writes them', ({ onTestFinished }) => {
  using folder = makeRuntimeDir()
  onTestFinished(() => void vi.unstubAllEnvs())
  vi.stubEnv('XDG_CONFIG_HOME', `"${folder.path}"\r`)
  vi.stubEnv('GREENROOM_CONTEXT', 'work ')
  mkdirSync(dirname(contextsFile()), { recursive: true })
  writeFileSync(contextsFile(), utf16('{"contexts": {"work": {"mesh": "studio"}}}\r\n'), { mode: 0o600 })
  expect(chooseMesh({})).toBe('studio')
  writeFileSync(contextsFile(), '{"contexts": {},\n}')
  expect(() => chooseMesh({})).toThrow(/contexts\.json.*line 2, column 1/)
  vi.stubEnv('GREENROOM_MESH', "'stage'\r")
  expect(chooseMesh({})).toBe('stage')
})
