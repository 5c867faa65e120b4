import { expect, test } from 'vitest'
import type { Host } from '../hosts/support/network.ts'
import { eventually } from '../support/eventually.ts'
import { fixtureScript } from '../support/fixture-source.ts'
import { INSTALL_MS } from '../support/installed.ts'
import { COMMAND, installedHosts } from './support/installed-hosts.ts'

const SHOP = fixtureScript(new URL('fixtures/guarded-shop.ts', import.meta.url))

test('grants guard direct and relayed children against another host', { timeout: INSTALL_MS }, async ({ skip }) => {
  const { hosts, start } = await installedHosts({ 'shop.js': SHOP }, skip)
  const [laptop, server] = hosts
  const command = async (host: Host, ...args: string[]): Promise<string> => {
    const program = await start(host, COMMAND, ...args)
    await program.waitForExit(60_000)
    return [...program.stdout, ...program.stderr].join('\n')
  }
  const expectCalls = async (fn: string, output: string): Promise<void> => {
    for (const actor of ['direct', 'relayed']) expect(await command(laptop, 'call', actor, fn)).toContain(output)
  }

  const shop = await start(server, 'shop.js')
  await command(laptop, 'join', await shop.waitForLine(/^greenroom:\S+$/, 60_000))
  const [holder] = /12D3\w+/.exec(await command(laptop, 'can'))!
  const grant = async (right: string): Promise<string> =>
    await command(laptop, 'grant', '--accept', await command(server, 'grant', holder, right, '--at', 'shop'))

  await expectCalls('shop#price', "'call shop#price' is missing")
  await grant('call shop#price')
  await expectCalls('shop#price', 'nine euros')
  await expectCalls('shop#refund', "'call shop#refund' is missing")
  await command(server, 'revoke', holder)
  await eventually(
    'the children have heard of the revocation',
    async () =>
      await expectCalls('shop#price', 'was revoked').then(
        () => true,
        () => false,
      ),
    30_000,
  )

  expect(await command(laptop, 'cancel', 'shop')).toContain("'end' is missing")
  await grant('end')
  expect(await command(laptop, 'cancel', 'shop')).not.toContain('is missing')
  await shop.waitForExit(60_000)
})
