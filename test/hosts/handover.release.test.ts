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
import { releasedFixture } from '../support/released.ts'
import { openOnly, resetConnections } from './support/firewall.ts'
import { startMachines } from './support/machines.ts'
import { type Host, whyNoNetwork } from './support/network.ts'

/** Longer than a verdict takes in the profile `lan`. */
const VERDICT_MS = 12_000

expectNothingLeft()

test
  .skipIf(whyNoNetwork() !== undefined)
  .each(['open ports', 'one open port', 'an announced address', 'relayed peers', 'peers of 0.6.0'])(
  'with %s, other hosts keep and reach a draining tree whose port the next version has, also after lost connections',
  { timeout: deadline(120_000) },
  async (setting) => {
    using machines = startMachines(4)
    const [one, two, three, four] = machines.hosts as [Host, Host, Host, Host]
    const secret = { GREENROOM_SECRET_FILE: `${machines.directory}/secret` }
    writeFileSync(secret.GREENROOM_SECRET_FILE, randomBytes(32).toString('hex'), { mode: 0o600 })
    const start = async (host: Host, file: URL | string, options: MeshOptions): Promise<Program> =>
      await startWith(file, options, { command: host.command, env: { ...machines.env(host), ...secret } })
    const join = [`${one.address}:4001`]
    const isRelayed = setting === 'relayed peers'
    const shop: MeshOptions = {
      listen: [':4001'],
      drainMs: 600_000,
      ...(setting === 'an announced address' && { announce: join }),
      ...(isRelayed && { relay: 'offer' }),
    }
    const peer: MeshOptions = { join, ...(isRelayed && { relay: 'use' }) }
    const readerFile = setting === 'peers of 0.6.0' ? await releasedFixture(READER, '0.6.0', ['jobs.ts']) : READER
    if (setting === 'one open port') openOnly(one, 4001)

    const old = await start(one, SHOP, shop)
    await old.waitForLine('serving')
    const reader = await start(two, readerFile, peer)
    const cut = await start(four, readerFile, peer)
    for (const early of [reader, cut]) await untilLines(early, 'reads', 2)
    await beginDrain(old)
    const next = await start(one, SHOP, shop)
    await next.waitForLine('serving')
    const late = await start(three, readerFile, peer)
    await untilLines(cut, 'reads', 4)
    using _reset = resetConnections(machines.network.router, four)
    await delay(VERDICT_MS)
    expect(linesOf(cut, 'down')).toEqual([])
    await stopAll(cut)
    await expectWholeDrain(old, [reader, late])
    await stopAll(reader, late, next)
  },
)
