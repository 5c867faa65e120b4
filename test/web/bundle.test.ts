import { gzipSync } from 'node:zlib'
import { expect, expectTypeOf, test } from 'vitest'
import { gatewayUrls } from '../../web/dial.ts'
import { named, type RemoteStream, type WebEntity, type WebPortal } from '../../web/index.ts'
import type * as Carts from './fixtures/carts.ts'
import type * as Shop from './fixtures/shop.ts'
import { buildBundle } from './support/site.ts'

test('greenroom/web has less than 120 KiB with gzip', async () => {
  expect(gzipSync(await buildBundle()).length).toBeLessThan(120 * 1024)
})

test('named() carries the type of a function, and demands the kind of a stream', () => {
  const count = named<typeof Shop.count>('shop#count', 'stream')
  expectTypeOf((shop: WebPortal) => shop.run(count, 3)).returns.toEqualTypeOf<RemoteStream<number>>()
  // @ts-expect-error The argument is a number.
  expectTypeOf((shop: WebPortal) => shop.run(count, 'three')).toBeFunction()
  // @ts-expect-error A stream needs its kind.
  named<typeof Shop.count>('shop#count')
  // @ts-expect-error This function is no stream.
  named<typeof Shop.hang>('shop#hang', 'stream')
  expect(() => named('count')).toThrow("write 'namespace#name'")
})

test("an entity's function is typed without its first parameter", () => {
  type Cart = WebEntity<Carts.Cart>
  const addLater = named<typeof Carts.addLater>('cart#addLater')
  const servedBy = named<typeof Carts.servedBy>('cart#servedBy')
  expectTypeOf((cart: Cart) => cart.run(addLater, 'tea', 'gate')).returns.toEqualTypeOf<Promise<number>>()
  expectTypeOf((cart: Cart) => cart.with({ id: '1' }).run(servedBy)).returns.toEqualTypeOf<Promise<string>>()
  expectTypeOf((cart: Cart) => Array.fromAsync(cart.watch())).returns.toEqualTypeOf<Promise<Carts.Cart[]>>()
  // @ts-expect-error The item is a string.
  expectTypeOf((cart: Cart) => cart.run(addLater, 1, 'gate')).toBeFunction()
  // @ts-expect-error An argument is missing.
  expectTypeOf((cart: Cart) => cart.run(addLater, 'tea')).toBeFunction()
})

test('a page dials only the WebSocket addresses of an invitation', () => {
  const tcp = '/ip4/127.0.0.1/tcp/1/p2p/id'
  const sockets = ['/ip6/::1/tcp/2/ws/p2p/id', '/ip4/127.0.0.1/tcp/443/tls/sni/shop.example/ws/http-path/mesh/p2p/id']
  expect(gatewayUrls([tcp, ...sockets])).toEqual(['ws://[::1]:2/', 'wss://shop.example/mesh'])
  expect(() => gatewayUrls([tcp])).toThrow('the invitation has no WebSocket address')
})
