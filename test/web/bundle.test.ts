import { gzipSync } from 'node:zlib'
import { expect, expectTypeOf, test } from 'vitest'
import { gatewayUrls } from '../../web/dial.ts'
import {
  named,
  namedModule,
  type RemoteStream,
  type WebEntities,
  type WebEntity,
  type WebMesh,
  type WebPortal,
  type WebStore,
} from '../../web/index.ts'
import type { Note, notes } from '../features/pages/fixtures/notes.ts'
import type { rooms } from '../features/pages/fixtures/rooms.ts'
import type * as Carts from './fixtures/carts.ts'
import type * as Shop from './fixtures/shop.ts'
import { buildBundle } from './support/site.ts'

test('greenroom/web has less than 125 KiB with gzip', async () => {
  expect(gzipSync(await buildBundle()).length).toBeLessThan(125 * 1024)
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

test('namedModule() names each function of an interface', () => {
  type Api = Pick<typeof Shop, 'count' | 'hang'>
  const api = namedModule<Api>('shop', { count: 'stream', hang: 'value' })
  expect(api).toEqual({ count: named<Api['count']>('shop#count', 'stream'), hang: named('shop#hang') })
  expectTypeOf((shop: WebPortal) => shop.run(api.count, 3)).returns.toEqualTypeOf<RemoteStream<number>>()
  // @ts-expect-error A function is missing.
  namedModule<Api>('shop', { count: 'stream' })
  // @ts-expect-error It is a stream.
  namedModule<Api>('shop', { count: 'value', hang: 'value' })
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

test("a page infers a kind's functions and view from its type", () => {
  const roomOf = (mesh: WebMesh) => mesh.entity<typeof rooms>('room', 'lobby')
  type Room = ReturnType<typeof roomOf>
  type View = { lines: string[]; draft: string | undefined }
  expectTypeOf((room: Room) => room.with({ id: '1' }).run('post', 'hi')).returns.toEqualTypeOf<Promise<string>>()
  expectTypeOf((room: Room) => room.read()).returns.toEqualTypeOf<Promise<View>>()
  expectTypeOf((room: Room) => room.store()).returns.toEqualTypeOf<WebStore<View>>()
  expectTypeOf((mesh: WebMesh) => mesh.entities<typeof rooms>('room')).returns.toEqualTypeOf<WebEntities<View>>()
  expectTypeOf((mesh: WebMesh) => mesh.entity<typeof notes>('note', 'a').read()).returns.toEqualTypeOf<Promise<Note>>()
  // @ts-expect-error It has no such function.
  expectTypeOf((room: Room) => room.run('psot', 'hi')).toBeFunction()
  // @ts-expect-error The text is a string.
  expectTypeOf((room: Room) => room.run('post', 1)).toBeFunction()
  // @ts-expect-error The view leaves the members out.
  expectTypeOf(async (room: Room) => (await room.read()).members).toBeFunction()
  // @ts-expect-error The kind has another name.
  expectTypeOf((mesh: WebMesh) => mesh.entity<typeof rooms>('rooms', 'lobby').read()).toBeFunction()
})
