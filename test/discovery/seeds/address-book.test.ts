import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import {
  AddressBook,
  MAX_ADDRESS_BOOK_BYTES,
  MAX_KEPT_ROOTS,
  MAX_KEPT_SEEDS,
} from '../../../discovery/seeds/address-book.ts'
import type { PeerHint } from '../../../discovery/core/state/input.ts'
import type { Observation } from '../../../discovery/shell/discovery.ts'
import { redirectLogs } from '../../../node/actor/log.ts'
import { useRuntimeDir } from '../../support/runtime-dir.ts'

const runtime = useRuntimeDir()

interface Root {
  readonly peerId: string
  readonly addrs: readonly string[]
  readonly inc: number
}

const rootAt = (ip: string, inc: number): Root => ({
  peerId: `at ${ip} since ${inc}`,
  addrs: [`/ip4/${ip}/tcp/4711`],
  inc,
})

/** What an actor sees of others: these roots, some of them on its own machine. */
async function open(
  roots: Root[],
  here: Root[] = [],
  banned: string[] = [],
): Promise<{ book: AddressBook; hinted: PeerHint[]; path: string }> {
  const hinted: PeerHint[] = []
  const path = join(runtime.path, 'addresses.json')
  const state = { registry: { roots: () => roots.values() }, banned: new Set(banned), remembered: [] as PeerHint[] }
  const discovery = {
    self: { id: 'self' },
    hint: (peers: readonly PeerHint[]) => void hinted.push(...peers),
    onEvent: (_: (event: Observation) => void) => () => {},
    feed: (input: { roots: PeerHint[] }) => {
      state.remembered = input.roots
    },
    state,
  }
  const rendezvous = { known: [], entries: async () => await Promise.resolve(here) }
  const book = await AddressBook.open({ path, discovery, rendezvous } as unknown as Parameters<
    typeof AddressBook.open
  >[0])
  return { book, hinted, path }
}

const idsIn = (path: string): string[] => (JSON.parse(readFileSync(path, 'utf8')) as Root[]).map(({ peerId }) => peerId)

test(`keeps ${MAX_KEPT_ROOTS} roots, each machine’s oldest first, and no local or banned ones`, async () => {
  const [old, young] = [rootAt('192.0.2.1', 1), rootAt('192.0.2.1', 5)]
  const here = rootAt('192.0.2.9', 2)
  const shunned = rootAt('192.0.2.8', 3)
  const others = Array.from({ length: MAX_KEPT_ROOTS - 2 }, (_, i) => rootAt(`198.51.100.${i}`, 10 + i))
  const first = await open([young, here, old, shunned, ...others], [here], [shunned.peerId])
  expect(first.hinted).toEqual([])
  await first.book.close()
  expect(idsIn(first.path)).toEqual([old, ...others, young].map(({ peerId }) => peerId))
  const late = rootAt('203.0.113.1', 99)
  const second = await open([late])
  expect(second.hinted.map(({ peerId, addrs }) => [peerId, addrs])).toEqual(
    [old, ...others].slice(0, MAX_KEPT_SEEDS).map(({ peerId, addrs }) => [peerId, addrs]),
  )
  await second.book.close()
  expect(idsIn(second.path)).toEqual([late, old, ...others].map(({ peerId }) => peerId))
  const alone = await open([])
  await alone.book.close()
  expect(idsIn(alone.path)).toHaveLength(MAX_KEPT_ROOTS)
})

test('programs that come and go on one machine do not displace the root of another', async () => {
  const server = rootAt('192.0.2.1', 1)
  await (await open([server])).book.close()
  const crowd = Array.from({ length: MAX_KEPT_ROOTS }, (_, i) => rootAt('192.0.2.2', 10 + i))
  const relayed = { peerId: 'relayed', inc: 0, addrs: ['/ip4/192.0.2.1/tcp/4711/p2p/A/p2p-circuit', '/unix/x'] }
  const { book, path } = await open([relayed, ...crowd])
  await book.close()
  expect(idsIn(path).slice(0, 3)).toEqual([crowd[0], server, crowd[1]].map((root) => root?.peerId))
})

test('an unreadable address book is rewritten', async () => {
  const restore = redirectLogs(() => {})
  try {
    for (const text of ['{', '"text"', '[1, null, {}]', '['.padEnd(MAX_ADDRESS_BOOK_BYTES + 1, ' ')]) {
      writeFileSync(join(runtime.path, 'addresses.json'), text, { mode: 0o600 })
      const { book, hinted, path } = await open([rootAt('192.0.2.1', 1)])
      expect(hinted).toEqual([])
      await book.close()
      expect(idsIn(path)).toEqual(['at 192.0.2.1 since 1'])
    }
  } finally {
    restore()
  }
})
