import { rmSync } from 'node:fs'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import { beforeEach, expect, test, vi } from 'vitest'
import { eventually } from '../support/eventually.ts'
import { deadline } from '../support/headroom.ts'
import { freePort, Site } from './site.ts'
import { Host, hostHere, useStudio } from './studio.ts'
import { command } from './support.ts'

vi.setConfig({ testTimeout: deadline(240_000) })

const studio = useStudio()
let site: Site
beforeEach(async () => {
  site = new Site(studio.folder, await freePort())
  site.put('.gitignore', 'public\n')
})
const deploy = async (code: number, ...args: string[]): Promise<string> =>
  (await command(code, 'deploy', ...args)).stderr

const scriptOf = (edition: number): string => `/assets/page-B${edition}xk2Qa9.js`

/** @param serves an expression of `url`: whether the server knows that file */
function build(edition: number, serves = "fs.existsSync('public' + url)"): string {
  rmSync(join(site.folder, 'public'), { recursive: true, force: true })
  site.put(`public${scriptOf(edition)}`, `edition ${edition}`)
  site.put('public/index.html', '')
  const listen = `require('http').createServer(({ url }, response) => {
    response.setHeader('access-control-allow-origin', '*')
    if (url.includes('private')) response.writeHead(403).end('forbidden')
    else if (url !== '/' && ${serves}) response.end(fs.readFileSync('public' + url))
    else response.setHeader('content-type', 'text/html').writeHead(404).write('not ', () => response.end('found'))
  }).listen(process.env.PORT)`
  return site.write(String(edition), { listen })
}

const found = async (...editions: number[]): Promise<number[]> => {
  const answers = await Promise.all(editions.map(async (edition) => await site.get(scriptOf(edition))))
  return editions.filter((edition, at) => answers[at] === `edition ${edition}`)
}

test('--assets has the files of the kept releases after deploys, a rollback and a reboot, and no older ones', async () => {
  await using alpha = await new Host(studio, 'alpha', []).start()
  await deploy(0, build(1), ...site.flags, '--assets', 'public/assets/')
  for (const edition of [2, 3, 4, 5, 6, 7]) expect(await deploy(0, build(edition))).not.toMatch(/--assets|--persist/)
  expect(await found(1, 2, 3, 4, 5, 6, 7)).toEqual([2, 3, 4, 5, 6, 7])
  await deploy(0, 'site', '--rollback')
  await alpha.stop()
  await alpha.start()
  await eventually('it serves', async () => await site.get(scriptOf(6)), 30_000)
  expect(await found(5, 6, 7)).toEqual([5, 6, 7])
})

test('a deploy that makes hashed files vanish names the flag, which brings them back', async () => {
  await hostHere(studio)
  site.put('.gitignore', '')
  await deploy(0, build(1), ...site.flags)
  expect(await deploy(0, build(2))).toContain('--assets public/assets ')
  await deploy(0, site.folder, '--assets', 'public/assets')
  expect(await found(1, 2)).toEqual([1, 2])
  expect(await deploy(0, 'site', '--rollback', '--to', '1')).not.toContain('--assets')
  expect(await found(1, 2)).toEqual([1, 2])
  expect(await deploy(0, build(3), '--no-assets')).not.toContain('--assets')
  expect(await deploy(0, build(4))).not.toContain('--assets')
})

test('a server that knows only the files of its build has its 404 replaced, and no other answer', async () => {
  await hostHere(studio)
  await deploy(0, build(1, `url === '${scriptOf(1)}'`), ...site.flags, '--assets', 'public/assets')
  await deploy(0, build(2, `url === '${scriptOf(2)}'`))
  const answer = await site.open(`${scriptOf(1)}?v=1`)
  expect([answer.statusCode, await text(answer)]).toEqual([200, 'edition 1'])
  expect(answer.headers).toMatchObject({
    'content-type': expect.stringContaining('javascript'),
    'access-control-allow-origin': '*',
  })
  expect(await site.get(`/private${scriptOf(1)}`)).toBe('forbidden')
  for (const path of ['/assets/other.js', '/assets/../../server.js']) expect(await site.get(path)).toBe('not found')
})
