import { randomBytes } from 'node:crypto'
import { writeFileSync } from 'node:fs'
import { setTimeout as delay } from 'node:timers/promises'
import { expect, test } from 'vitest'
import type { MeshOptions } from '../../index.ts'
import {
  beginDrain,
  expectWholeDrain,
  linesOf,
  READER,
  SHOP,
  startWith,
  stopAll,
  untilLines,
} from '../startup/root/support/reload.ts'
import { expectNothingLeft } from '../support/expect-nothing-left.ts'
import { deadline } from '../support/headroom.ts'
import type { Program } from '../support/program.ts'
import { closePorts, openOnly, resetConnections } from './support/firewall.ts'
import { type Machines, startMachines } from './support/machines.ts'
import { type Host, whyNoNetwork } from './support/network.ts'

/** Longer than a verdict takes in the profile `lan`. */
const VERDICT_MS = 12_000

expectNothingLeft()

function starterOn(machines: Machines): (host: Host, file: URL | string, options: MeshOptions) => Promise<Program> {
  const secret = { GREENROOM_SECRET_FILE: `${machines.directory}/secret` }
  writeFileSync(secret.GREENROOM_SECRET_FILE, randomBytes(32).toString('hex'), { mode: 0o600 })
  return async (host, file, options) =>
    await startWith(file, options, { command: host.command, env: { ...machines.env(host), ...secret } })
}

test
  .skipIf(whyNoNetwork() !== undefined)
  .each(['open ports', 'one open port', 'an announced address', 'relayed peers'])(
  'with %s, other hosts keep and reach a draining tree whose port the next version has, also after lost connections',
  { timeout: deadline(120_000) },
  async (setting) => {
    using machines = startMachines(4)
    const [one, two, three, four] = machines.hosts as [Host, Host, Host, Host]
    const start = starterOn(machines)
    const join = [`${one.address}:4001`]
    const isRelayed = setting === 'relayed peers'
    const shop: MeshOptions = {
      listen: [':4001'],
      drainMs: 600_000,
      ...(setting === 'an announced address' && { announce: join }),
      ...(isRelayed && { relay: 'offer' }),
    }
    const peer: MeshOptions = { join, ...(isRelayed && { relay: 'use' }) }
    if (setting === 'one open port') openOnly(one, 4001)

    const old = await start(one, SHOP, shop)
    await old.waitForLine('serving')
    const reader = await start(two, READER, peer)
    const cut = await start(four, READER, peer)
    for (const early of [reader, cut]) await untilLines(early, 'reads', 2)
    await beginDrain(old)
    const next = await start(one, SHOP, shop)
    await next.waitForLine('serving')
    const late = await start(three, READER, peer)
    await untilLines(cut, 'reads', 4)
    using _reset = resetConnections(machines.network.router, four)
    await delay(VERDICT_MS)
    expect(linesOf(cut, 'down')).toEqual([])
    await stopAll(cut)
    await expectWholeDrain(old, [reader, late])
    await stopAll(reader, late, next)
  },
)

test.skipIf(whyNoNetwork() !== undefined).each(['runs', 'announces the same address', 'was killed and replaced'])(
  'behind rejecting firewalls, peers keep and reach a draining tree whose next version %s',
  { timeout: deadline(120_000) },
  async (setting) => {
    using machines = startMachines(3)
    const [one, two, three] = machines.hosts as [Host, Host, Host]
    const start = starterOn(machines)
    openOnly(one, 4001, 'reject with tcp reset')
    for (const host of [two, three]) closePorts(host, 'reject with tcp reset')
    const join = [`${one.address}:4001`]
    const shop = { listen: [':4001'], drainMs: 600_000, ...(setting.startsWith('announces') && { announce: join }) }

    const old = await start(one, SHOP, shop)
    await old.waitForLine('serving')
    const local = await start(one, READER, {})
    await untilLines(local, 'reads', 2)
    await beginDrain(old)
    if (setting === 'was killed and replaced') {
      const failed = await start(one, SHOP, shop)
      await failed.waitForLine('serving')
      failed.kill()
      await local.waitForLine('down shop')
    }
    const next = await start(one, SHOP, shop)
    await next.waitForLine('serving')
    const readers = [await start(two, READER, { join }), await start(three, READER, { join })]
    for (const reader of readers) await untilLines(reader, 'reads', 4)
    using _reset = resetConnections(machines.network.router, one)
    await delay(VERDICT_MS)
    for (const reader of readers) expect(linesOf(reader, 'down')).toEqual([])
    local.endInput()
    for (const reader of readers) expect(await reader.waitForLine('down shop')).toBe('down shop left')
    await old.waitForExit()
    await stopAll(local, ...readers, next)
  },
)
