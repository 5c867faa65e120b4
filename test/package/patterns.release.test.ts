import { expect, test } from 'vitest'
import { INSTALL_MS } from '../support/installed.ts'
import { ROOT_IS_UP } from '../support/lines.ts'
import type { Program } from '../support/program.ts'
import { COMMAND, installedHosts } from './support/installed-hosts.ts'

const FILES = {
  'shop.js': `import { currentActor, expose, sleep, topic } from 'greenroom'
export const square = (n) => n * n
export async function sell(order) {
  await sleep(10)
  await topic('sold').publish(order)
  return currentActor().name
}
export const shop = expose(import.meta, { square, sell })`,
  'replica.js': `import { openNursery, run, sleep } from 'greenroom'
import { shop } from './shop.js'
const name = process.argv[2]
const replica = { modules: [shop], groups: ['shop'], drainMs: 60_000 }
if (name === 'child') await run(() => openNursery((nursery) => nursery.startActor(name, replica)), { mesh: 'routes' })
else await run(() => sleep(600_000), { mesh: 'routes', name, ...replica })`,
  'client.js': `import { openPool, run, service, topic } from 'greenroom'
import { sell, shop, square } from './shop.js'
await run(async () => {
  console.log(String(await openPool({ modules: [shop], size: 1, on: 'far' }, (pool) => Array.fromAsync(pool.map(square, [1, 2, 3])))))
  const [sold, orders, seen] = [await topic('sold').subscribe(), await topic('orders').subscribe(), new Set()]
  console.log('subscribed')
  let [sent, isOver] = [0, false]
  orders.next().then(() => (isOver = true))
  await Promise.all(Array.from({ length: 8 }, async () => {
    while (!isOver) {
      const name = await service('shop', { waitMs: 60_000 }).run(sell, sent++)
      if (!seen.has(name)) console.log('served by ' + name)
      seen.add(name)
    }
  }))
  const once = new Set()
  for (let i = 0; i < sent; i++) once.add((await sold.next()).value)
  console.log('each order once: ' + (once.size === sent))
}, { mesh: 'routes', name: 'client' })`,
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
