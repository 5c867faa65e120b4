import { mkdirSync, mkdtempSync, rmSync, symlinkSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { beforeEach, expect, onTestFinished, test } from 'vitest'
import { type CaddySite, type SitesAndFaults, withDirectives } from '../../../deploy/proxy/directives.ts'

const DOMAIN = 'xn--bcher-kva.example'
const SITE = { domain: DOMAIN, deployment: 'shop', upstreams: [] }
const CLOSED = 'respond 401'

let folder: string
beforeEach(() => {
  const top = mkdtempSync(join(tmpdir(), 'greenroom-directives-'))
  onTestFinished(() => rmSync(top, { recursive: true }))
  folder = join(top, 'greenroom')
  mkdirSync(folder)
})

const write = (name: string, text: string | Buffer = CLOSED): void => writeFileSync(join(folder, name), text)
const read = async (...accepted: CaddySite[]): Promise<SitesAndFaults> =>
  await withDirectives([SITE], join(folder, '../Caddyfile'), accepted)

test.each([
  'xn--bcher-kva.example.caddy',
  'XN--BCHER-KVA.example.caddy',
  'bücher.example.caddy',
  'BÜCHER.Example.CADDY',
  'bu\u0308cher.example.caddy',
  'bücher.example..caddy',
])('a site gets the directives in %s', async (name) => {
  write(name)
  expect(await read()).toMatchObject({ sites: [{ directives: CLOSED }], faults: new Map(), unused: undefined })
})

test.each(['\n', '\r\n', '\r'])('directives may have a byte order mark, and lines that end in %j', async (end) => {
  write('bücher.example.caddy', `\uFEFF# Closed${end}${CLOSED}${end}`)
  expect((await read()).sites).toMatchObject([{ directives: `# Closed\n${CLOSED}` }])
})

test.each([
  'buecher.example.caddy',
  '*.example.caddy',
  '.example.caddy',
  'bücher.example',
  'bücher.example.conf',
  'bücher.example.caddy.txt',
  'bücher.example .caddy',
  'bücher.example:443.caddy',
  'bücher.example#old.caddy',
])('the file %s is reported as unused', async (name) => {
  write(name)
  expect(await read()).toMatchObject({
    sites: [{ directives: undefined }],
    unused: { code: 'DIRECTIVES_UNUSED', why: expect.stringContaining(name) },
  })
})

test("an editor's files beside the original are not reported", async () => {
  for (const name of ['', '~', '.bak']) write(`bücher.example.caddy${name}`)
  write('.bücher.example.caddy.swp')
  expect(await read()).toMatchObject({ sites: [{ directives: CLOSED }], unused: undefined })
})

test.each<[string, (path: string) => void]>([
  [
    'has a twin in another spelling',
    (path) => [path, join(folder, `${DOMAIN}.caddy`)].forEach((one) => writeFileSync(one, CLOSED)),
  ],
  ['is a link to nothing', (path) => symlinkSync('gone', path)],
  ['is a folder', (path) => mkdirSync(path)],
  ['is in UTF-16', (path) => writeFileSync(path, `\uFEFF${CLOSED}`, 'utf16le')],
  ['is in Latin-1', (path) => writeFileSync(path, 'respond /bücher 401', 'latin1')],
])('if its file %s, a new site is left out and a served one keeps its directives', async (_title, make) => {
  make(join(folder, 'bücher.example.caddy'))
  const { sites, faults } = await read()
  expect(sites).toEqual([])
  expect(faults.get(DOMAIN)).toEqual({
    code: 'DIRECTIVES_REFUSED',
    why: expect.stringContaining('bücher.example.caddy'),
  })
  expect((await read({ ...SITE, directives: 'earlier' })).sites).toMatchObject([{ directives: 'earlier' }])
})

test('a site needs no folder, but is left out if the folder cannot be listed', async () => {
  rmSync(folder, { recursive: true })
  expect((await read()).sites).toEqual([SITE])
  symlinkSync(folder, folder)
  const { sites, faults } = await read()
  expect([sites, faults.get(DOMAIN)?.code]).toEqual([[], 'DIRECTIVES_REFUSED'])
})
