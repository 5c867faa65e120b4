import { expect, test } from 'vitest'
import { fixtureScript } from '../support/fixture-source.ts'
import { INSTALL_MS } from '../support/installed.ts'
import { ROOT_IS_UP } from '../support/lines.ts'
import type { Program } from '../support/program.ts'
import { COMMAND, installedHosts } from './support/installed-hosts.ts'

const FILES = {
  'shop.js': fixtureScript(new URL('fixtures/patterns/shop.ts', import.meta.url)),
  'replica.js': fixtureScript(new URL('fixtures/patterns/replica.ts', import.meta.url)),
  'client.js': fixtureScript(new URL('fixtures/patterns/client.ts', import.meta.url)),
}

test(
  'a pool, a service and topics work through relays while replicas are replaced',
  { timeout: INSTALL_MS },
  async ({ skip }) => {
    const { hosts, start } = await installedHosts(FILES, skip)
    const [near, far] = hosts

    // The programs have no ports of their own, so all traffic between the hosts is relayed.
    const farUp = await start(far, COMMAND, 'up', '--name', 'far', '--allow-spawn')
    await farUp.waitForLine(ROOT_IS_UP, 30_000)
    const invitation = await (await start(far, COMMAND, 'invite')).waitForLine(/^\S{40,}$/, 30_000)
    const nearUp = await start(near, COMMAND, 'up', '--name', 'near', '--join', invitation)
    await nearUp.waitForLine(ROOT_IS_UP, 30_000)
    const client = await start(near, 'client.js')
    const reader = await start(near, COMMAND, 'subscribe', 'orders', '--first', '2')
    for (const program of [client, reader]) await program.waitForLine('subscribed', 30_000)

    const replicas: Program[] = []
    for (const name of ['root', 'child', 'last']) {
      const old = replicas.at(-1)
      replicas.push(await start(far, 'replica.js', name))
      await client.waitForLine(`served by ${name}`, 30_000)
      old?.kill('SIGTERM')
      await old?.waitForExit(30_000)
    }
    const writer = await start(far, COMMAND, 'publish', 'orders')
    writer.type('stop\ncafé')
    writer.endInput()
    for (const program of [writer, reader, client]) await program.waitForExit(30_000)
    expect(reader.stdout).toEqual(['stop', 'café'])
    expect([client.stdout[0], client.stdout.at(-1)], `stderr: ${client.stderr.join('\n')}`).toEqual([
      '1,4,9',
      'each order once: true',
    ])
    for (const program of [replicas.at(-1)!, nearUp, farUp]) {
      program.kill('SIGTERM')
      await program.waitForExit(30_000)
    }
  },
)
