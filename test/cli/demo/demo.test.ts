import { existsSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { describe, expect, test } from 'vitest'
import { openBrowser } from '../../../cli/demo/open-browser.ts'
import { eventually } from '../../support/eventually.ts'
import { useRuntimeDir } from '../../support/runtime-dir.ts'
import { greenroomInProcess } from '../support/greenroom.ts'

const runtime = useRuntimeDir()
const DASHBOARD = 'http://127.0.0.1/#token=secret'

test.each([
  [['--mesh', 'misspelt'], 3, 'misspelt'],
  [['--local', '--mesh', 'studio'], 2, '--local'],
  [['--web', 'nonsense'], 2, 'nonsense'],
])('demo %j fails instead of playing locally', async (args, code, named) => {
  const ran = await greenroomInProcess('demo', ...args)
  expect(ran).toMatchObject({ code, stdout: '', stderr: expect.stringContaining(named) as string })
})

describe.skipIf(process.platform !== 'linux')('opening a browser', () => {
  test('gives the reason if there is no display or no opener, or the opener fails', async () => {
    expect(await openBrowser(DASHBOARD, {})).toContain('display')
    expect(await openBrowser(DASHBOARD, { DISPLAY: 'none', PATH: runtime.path })).toContain('xdg-open ENOENT')
    expect(await openBrowser(DASHBOARD, { BROWSER: '/bin/false' })).toContain('code 1')
  })

  test('keeps the token off the command line, and hands it out once', async () => {
    const browser = join(runtime.path, 'browser')
    writeFileSync(browser, '#!/bin/sh\necho "$@" > "$0.args"\n', { mode: 0o700 })
    const opening = openBrowser(DASHBOARD, { BROWSER: browser })
    const read = (): string => (existsSync(`${browser}.args`) ? readFileSync(`${browser}.args`, 'utf8').trim() : '')
    const given = await eventually('the browser starts', read)
    expect(given).not.toContain('secret')
    expect((await fetch(new URL('/', given), { redirect: 'manual' })).status).toBe(404)
    expect((await fetch(given, { redirect: 'manual' })).headers.get('location')).toBe(DASHBOARD)
    expect(await opening).toBeUndefined()
    await expect(fetch(given, { redirect: 'manual' })).rejects.toThrow(TypeError)
  })
})
