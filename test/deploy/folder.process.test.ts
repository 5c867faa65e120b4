import { realpathSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { joinMesh } from '../../index.ts'
import { expectNothingLeft } from '../support/expect-nothing-left.ts'
import { useRuntimeDir } from '../support/runtime-dir.ts'
import { useScaledWaits } from '../support/scaled-waits.ts'
import { freePort, Site } from './site.ts'
import { command, rows } from './support.ts'

const directory = useRuntimeDir()
useScaledWaits()
expectNothingLeft()

test('a plain server loses no request to a rollout, a broken version or a rollback', async () => {
  await using _alpha = await joinMesh({ mesh: 'studio', name: 'alpha', allowCode: true })
  const site = new Site(directory.path, await freePort())
  const write = (edition: string, top = ''): string =>
    site.write(edition, { top, routes: `page: () => delay(10, '${edition} ' + process.env.MOTTO)` })
  const flags = [...site.flags, '--instances', '2', '--health', 'healthz']
  await command(0, 'deploy', write('one'), ...flags, '--env-file', site.put('prod.env', 'MOTTO="break a leg"'))

  const answers = await site.underLoad(async () => {
    await command(0, 'deploy', write('two'), '--env', 'MOTTO=places please')
    const { stderr } = await command(1, 'deploy', write('three', 'throw new Error(`no ${process.env.MOTTO}`)'))
    expect(stderr).toContain('Error: no [MOTTO]')
    expect(stderr).toContain(`${realpathSync(join(site.folder, 'server.js'))}:2`)
    await command(0, 'deploy', site.folder, '--rollback', '--restore-env')
  }, '/page')

  expect(answers).toEqual(['one break a leg', 'two places please'])
  expect(await site.get('/page')).toBe('one break a leg')
  expect(await rows()).toMatchObject([{ name: 'site', state: 'running', ready: 2, variables: ['MOTTO', 'NODE_ENV'] }])
  expect((await command(0, 'logs', 'site', '--where', 'root=alpha')).stdout).toContain('Error: no [MOTTO]')
  await command(4, 'logs', 'site', '--where', 'root=beta')
  await command(0, 'undeploy', 'site')
  await expect(site.get()).rejects.toThrow('ECONNREFUSED')
})

test('a drain names the first few requests that it cuts off, without their queries', async () => {
  await using _alpha = await joinMesh({ mesh: 'studio', name: 'alpha', allowCode: true })
  const site = new Site(directory.path, await freePort())
  const hang = "({ url }, response) => (url === '/' ? response.end() : response.flushHeaders())"
  const listen = `require('http').createServer(${hang}).listen(process.env.PORT)`
  await command(0, 'deploy', site.write('one', { listen }), ...site.flags, '--drain', '100ms')
  for (const path of ['/bids?token=1', '/bids?token=2', `/${'x'.repeat(200)}`, '/lots', '/more'])
    (await site.open(path)).resume()

  const { stderr } = await command(0, 'undeploy', 'site')
  expect(stderr).toContain(`5 requests in flight (GET /bids, GET /${'x'.repeat(94)}…, GET /lots), after the 100 ms`)
})
