import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { afterEach, expect, test, vi } from 'vitest'
import { claim, currentActor, expose, findActors, groupMembers, NameTaken, waitForActor } from '../../../index.ts'
import { readEnvSwitch } from '../../../node/input/environment.ts'
import { splitList } from '../../../node/input/unquote.ts'
import { redirectLogs } from '../../../node/actor/log.ts'
import { openTestMesh } from '../../../testing/index.ts'

afterEach(() => {
  vi.unstubAllEnvs()
  vi.restoreAllMocks()
})

test.each(['a,b', '"a, b"\r', `"a", "b",`, '“a”\r\n‘b’'])('the list %j has two entries', (text) => {
  expect(splitList(text)).toEqual(['a', 'b'])
})

test('a switch takes the usual words, and warns once of another', () => {
  const warn = vi.spyOn(process, 'emitWarning').mockImplementation(() => {})
  const read = (text: string): unknown => {
    vi.stubEnv('GREENROOM_SWITCH', text)
    return readEnvSwitch('GREENROOM_SWITCH')
  }
  expect(['"OFF"\r', '0', 'true', 'of', 'of'].map(read)).toEqual(['off', 'off', 'on', undefined, undefined])
  expect(warn).toHaveBeenCalledExactlyOnceWith(expect.stringContaining('GREENROOM_SWITCH="of" is ignored'))
})

test('a package.json may have a byte order mark', ({ onTestFinished }) => {
  const folder = mkdtempSync(join(tmpdir(), 'marked-'))
  onTestFinished(() => rmSync(folder, { recursive: true }))
  writeFileSync(join(folder, 'package.json'), '\uFEFF{"name": "marked"}')
  expect(expose({ url: pathToFileURL(join(folder, 'a.js')).href }, {}).namespace).toBe('marked/a')
})

test.each([
  ['NFC', 'NFD'],
  ['NFD', 'NFC'],
])('names, tags, groups and claims in %s match those in %s', async (one, other) => {
  const [given, asked] = ['señal'.normalize(one), 'señal'.normalize(other)]
  await using mesh = await openTestMesh()
  const actor = await mesh.startActor(given, { tags: [given], groups: [given] })
  await actor.act(async () => {
    await using _held = await claim(given)
    await mesh.act(async () => {
      expect((await waitForActor(asked)).name).toBe(given)
      expect(findActors({ where: { tags: [asked] } })).toHaveLength(1)
      expect(groupMembers(asked)).toHaveLength(1)
      await expect(claim(asked, { wait: false })).rejects.toThrow(NameTaken)
    })
  })
})

test('the log escapes control characters and indents further lines', async ({ onTestFinished }) => {
  await using mesh = await openTestMesh()
  const actor = await mesh.startActor('a\nb')
  const lines: string[] = []
  onTestFinished(redirectLogs((line) => lines.push(line)))
  await actor.act(() => currentActor().log.warn('bell\u0007\r\nnext', '\u202E'))
  expect(lines.at(-1)).toMatch(/ a\\x0ab \(\w+\) actor: bell\\x07\\x0d\n {4}next \\x202e$/)
})
