// Long: each command waits for a route through the relay.
import { mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { describe, expect, test } from 'vitest'
import { expectNothingLeft } from '../../support/expect-nothing-left.ts'
import { deadline } from '../../support/headroom.ts'
import { whyNoNetwork } from '../support/network.ts'
import { Star, STEP_MS } from './support/star.ts'

const reason = whyNoNetwork()

/** Writes a project with a web server, and returns its folder. */
function writeSite(star: Star, edition: string): string {
  const folder = join(star.machines.directory, 'site')
  const server = `require('node:http').createServer((_, reply) => reply.end('${edition}')).listen(process.env.PORT)`
  mkdirSync(folder, { recursive: true })
  writeFileSync(join(folder, 'package.json'), JSON.stringify({ name: 'site', scripts: { start: 'node server.cjs' } }))
  writeFileSync(join(folder, 'server.cjs'), server)
  return folder
}

describe.skipIf(reason !== undefined)(
  `the command, 80 ms from a relay${reason === undefined ? '' : `: ${reason}`}`,
  { timeout: deadline(300_000) },
  () => {
    expectNothingLeft()

    test('inspects, calls and controls actors without a port', async () => {
      using star = new Star('alpha', 'depot')
      await star.open()
      await star.up('alpha')
      await star.startDepot({ allowChaos: true })
      const reads: [args: string[], shows: RegExp][] = [
        [['call', 'till', 'stock#whoami'], /till/],
        [['stream', 'till', 'stock#count', '3'], /1\n2\n3/],
        [['members'], /alpha +\S+ +up [^]*depot +\S+ +up /],
        [['actors'], /till/],
        [['tree'], /till/],
        [['top'], /till/],
        [['events'], /started till/],
        [['arbiter'], /hub/],
        [['describe', 'till'], /stock#whoami/],
        [['ping', 'till', '--count', '1', '--json'], /"answered": ?1/],
        [['logs', 'till'], /was asked/],
        [['history'], /started till/],
        [['doctor', '--verbose'], /alpha \S+ answers in[^]*depot \S+ answers in/],
        [['level', 'warn', '--json'], /"depot"[^}]*"silent": ?null/],
        [['bench', 'alpha', '--for', '200ms'], /alpha/],
        [['chaos', '--kinds', 'freeze', '--for', '4s', '--seed', '1', '--where', 'name=till'], /recovered/],
      ]
      for (const [args, shows] of reads) expect.soft(await star.greenroom(...args), args.join(' ')).toMatch(shows)
      {
        using watch = star.terminal('laptop', 'watch')
        await watch.see(/till/)
      }
      await star.greenroom('kill', 'till')
      expect.soft(await star.greenroom('why', 'till')).toMatch(/kill/)
      await star.untilListed('till')
      await star.greenroom('drain', 'till', '--rolling')
      await star.greenroom('rotate')
      await star.greenroom('cancel', 'depot')
      const { id } = JSON.parse(await star.greenroom('ping', 'alpha', '--count', '1', '--json')) as { id: string }
      await star.greenroom('ban', id)
      await star.greenroom('unban', id)
      await star.greenroom('leave')
    })

    test('deploys to hosts without a port, manages the deployment, and ships the demo', async () => {
      using star = new Star('alpha', 'beta')
      await star.open()
      for (const name of ['alpha', 'beta']) await star.up(name, '--allow-code')
      const served = (): string[] =>
        ['alpha', 'beta'].map((name) => star.machines.fetch(star.host(name), ':8080').trim())
      const flags = ['--on', 'alpha', 'beta', '--port', '8080', '--trial', '1s']
      await star.greenroom('deploy', writeSite(star, 'one'), ...flags)
      await star.greenroom('deploy', writeSite(star, 'two'))
      expect(served()).toEqual(['two', 'two'])
      expect.soft(await star.greenroom('deployments')).toMatch(/alpha[^]*beta/)
      expect.soft(await star.greenroom('releases', 'site')).toContain('alpha')
      expect.soft(await star.greenroom('exec', 'site', '--on', 'beta', '--', 'cat', 'server.cjs')).toContain('two')
      await star.greenroom('logs', 'site')
      await star.greenroom('proxy')
      await star.on('alpha', 'health')
      await star.greenroom('restart', 'site')
      await star.greenroom('deploy', '--rollback', '--name', 'site')
      expect(served()).toEqual(['one', 'one'])
      await star.greenroom('undeploy', 'site')
      const demo = await star.command('laptop', 'demo', '--no-open')
      for (const name of ['alpha', 'beta']) await demo.waitForLine(`${name} takes part`, STEP_MS)
    })

    test('goes on through another root when its first one has gone', async () => {
      using star = new Star('depot')
      await star.open()
      await star.startDepot()
      const first = await star.up('laptop')
      const observer = await star.start('laptop', 'test/hosts/relayed/fixtures/observer.ts')
      await observer.waitForLine('ready', STEP_MS)
      first.kill()
      await first.waitForExit()
      observer.endInput()
      expect(await observer.waitForLine('outcome', STEP_MS)).toBe('outcome: till')
    })
  },
)
