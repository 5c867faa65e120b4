// The members are child processes, so that they can be killed and frozen.
import { existsSync, readFileSync, writeFileSync } from 'node:fs'
import { join as joinPath } from 'node:path'
import { describe, expect, test } from 'vitest'
import { groupMembers, invite, openNursery, type Portal } from '../../index.ts'
import { revokeGrant } from '../../admin.ts'
import { readGuestInvitation } from '../../rpc/guest/guest-invitation.ts'
import type * as Web from '../../web/index.ts'
import { hasChromium } from '../support/browser.ts'
import * as Carts from './fixtures/carts.ts'
import {
  goOffline,
  join,
  MESH,
  page,
  patiently,
  port,
  site,
  untilEvents,
  untilStatus,
  usePage,
} from './support/page.ts'

// Globals of the page, for the functions that `evaluate` runs there.
declare const web: typeof Web
declare const mesh: Web.WebMesh
declare const events: unknown[]
declare const failure: (work: Promise<unknown>) => Promise<object>
declare const cart: Web.WebEntity<Carts.Cart>
declare const add: Web.Named<typeof Carts.add>
declare const addLater: Web.Named<typeof Carts.addLater>

interface Member {
  readonly portal: Portal
  signal(name: NodeJS.Signals): void
}

let serial = 0

async function withMembers(body: (start: (name: string) => Promise<Member>) => Promise<void>): Promise<void> {
  const frozen = new Set<number>()
  await openNursery(
    async (nursery) => {
      try {
        await body(async (name) => {
          const portal = await nursery.startActor(name, { modules: [Carts.carts, Carts.member], restart: 'temporary' })
          await expect.poll(() => groupMembers('entity:cart').map(({ id }) => id), patiently).toContain(portal.id)
          const pid = await portal.run(Carts.pid)
          const signal = (sent: NodeJS.Signals): void => {
            if (sent === 'SIGSTOP') frozen.add(pid)
            else frozen.delete(pid)
            process.kill(pid, sent)
          }
          return { portal, signal }
        })
      } finally {
        for (const pid of frozen) process.kill(pid, 'SIGCONT')
      }
      nursery.cancel()
    },
    { strategy: 'one-for-one' },
  )
  await expect.poll(() => groupMembers('entity:cart'), patiently).toEqual([])
}

/** Joins without the right `see`, and returns the invitation's id. */
async function joinFor(key: string, can = ['call cart#*']): Promise<string> {
  const invitation = await invite(MESH, { can })
  await join({}, invitation)
  await page.evaluate((key) => {
    const [add, addLater] = [web.named('cart#add'), web.named('cart#addLater')]
    Object.assign(globalThis, { cart: mesh.entity('cart', key), add, addLater })
  }, key)
  return readGuestInvitation(invitation).id
}

/** Records the items of each state, and the end of the watch, in `events`. */
async function watch(): Promise<void> {
  await page.evaluate(() => {
    const read = async (): Promise<string> => {
      for await (const { items } of cart.watch()) if (events.at(-1) !== items.join()) events.push(items.join())
      return 'ended'
    }
    void failure(read()).then((end) => events.push(end))
  })
}

/** Starts a call in the page, and returns once its function runs. */
async function beginCall(key: string): Promise<{ result: Promise<unknown>; commit(): Promise<void>; runs(): number }> {
  const gate = joinPath(process.env['XDG_RUNTIME_DIR']!, `gate-${serial++}`)
  const result = page.evaluate(([key, gate]) => failure(mesh.entity('cart', key).run(addLater, 'tea', gate)), [
    key,
    gate,
  ] as const)
  await expect.poll(() => existsSync(`${gate}.runs`), patiently).toBe(true)
  const commit = async (): Promise<void> => {
    writeFileSync(gate, '')
    expect(await itemsOf(key)).toEqual(['tea'])
  }
  return { result, commit, runs: () => readFileSync(`${gate}.runs`).length }
}

async function keyAt(name: string): Promise<string> {
  for (;;) {
    const key = `key ${serial++}`
    if ((await Carts.carts.get(key).run(Carts.servedBy)) === name) return key
  }
}

const itemsOf = (key: string): Promise<string[]> => Carts.carts.get(key).run(Carts.read)
const addFromNode = (key: string, item: string): Promise<number> => Carts.carts.get(key).run(Carts.add, item)

describe.skipIf(!hasChromium)('entities in a page (needs chromium)', () => {
  usePage()

  test('a page that may only call a kind runs its functions, and an id makes a call idempotent', () =>
    withMembers(async (start) => {
      await Promise.all([start('a'), start('b')])
      const key = 'Zoë/🍵 <b>'
      await joinFor(key)
      const outcome = await page.evaluate(async () => {
        const once = cart.with({ id: 'order-1' })
        const counts = [await cart.run(add, 'tea'), await once.run(add, 'pot'), await once.run(add, 'pot')]
        const thrown = await cart.run(add, 'coffee').catch(({ name, cause }: Error) => [name, String(cause)])
        const many = await Promise.all(Array.from({ length: 200 }, () => mesh.entity('cart', 'many').run(add, 'cup')))
        return { counts, thrown, many: new Set(many).size, read: (await cart.read()).items }
      })
      expect(outcome).toEqual({
        counts: [1, 2, 2],
        thrown: ['RemoteActorError', 'RangeError: we have no coffee'],
        many: 200,
        read: ['tea', 'pot'],
      })
      const listed = await page.evaluate(async () => {
        const [member] = await mesh.actors()
        return await Array.fromAsync(mesh.portal(member!).stream('cart#$list', { prefix: 'Z' }))
      })
      expect(listed).toEqual([{ key, state: { items: ['tea', 'pot'] } }])
      expect(await itemsOf('many')).toHaveLength(200)
    }))

  test('a call that no repeat would mend fails with its own error', () =>
    withMembers(async (start) => {
      await Promise.all([start('a'), start('b')])
      await joinFor('errors')
      const errors = await page.evaluate(async () => {
        const brief = cart.with({ timeoutMs: 10_000 })
        const calls = [
          () => brief.run(web.named<typeof Carts.read>('cart#missing')),
          () => brief.run(web.named<typeof Carts.read>('cart#$watch')),
          () => brief.run(web.named<typeof Carts.read>('shop#echo')),
          () => brief.with({ id: '' }).run(add, 'tea'),
          () => mesh.entity('cart', 'k'.repeat(2_000)).run(add, 'tea'),
          () => brief.run(add, 'x'.repeat(2 ** 21)),
          () => brief.run(add, 'x'.repeat(65 * 2 ** 20)),
        ]
        const errors = []
        for (const call of calls)
          errors.push(await call().catch((error: Error) => String((error.cause as Error | undefined) ?? error)))
        return errors
      })
      expect(errors).toEqual(
        [
          /^NotExposed.*cart#missing/,
          /does not return a value/,
          /not a function of this entity/,
          /id is empty/,
          /1,?024/,
          /split it over several keys/,
          /^LimitExceeded/,
        ].map((text) => expect.stringMatching(text)),
      )
      expect(await itemsOf('errors')).toEqual([])
    }))

  test('a watch continues after a reconnect, a drain, a death and a time without members', () =>
    withMembers(async (start) => {
      const a = await start('a')
      await joinFor('watched')
      await watch()
      await untilEvents('')
      await goOffline()
      await addFromNode('watched', '1')
      site.gatewayPort = port
      await untilEvents('', '1')

      const b = await start('b')
      expect(await a.portal.drainActor()).toMatchObject({ complete: true })
      await addFromNode('watched', '2')
      await untilEvents('', '1', '1,2')

      const c = await start('c')
      b.signal('SIGKILL')
      await addFromNode('watched', '3')
      await untilEvents('', '1', '1,2', '1,2,3')

      c.signal('SIGKILL')
      await start('d')
      await page.evaluate(() => cart.run(add, '4'))
      await untilEvents('', '1', '1,2', '1,2,3', '1,2,3,4')
    }))

  test('a watch and a call leave a frozen member', () =>
    withMembers(async (start) => {
      const a = await start('a')
      await joinFor('frozen')
      await watch()
      await untilEvents('')
      await start('b')
      a.signal('SIGSTOP')
      expect(await page.evaluate(() => failure(cart.run(add, 'tea')))).toBe(1)
      await untilEvents('', 'tea')
      a.signal('SIGCONT')
      expect(await a.portal.call('cart#read', 'frozen')).toEqual(['tea'])
    }))

  test('a call whose reply is lost with the connection commits once', () =>
    withMembers(async (start) => {
      await start('a')
      await joinFor('cut')
      const call = await beginCall('cut')
      site.silence()
      await call.commit()
      site.cut()
      expect(await call.result).toBe(1)
      expect([call.runs(), await itemsOf('cut')]).toEqual([1, ['tea']])
    }))

  test('a call whose reply is lost with a member commits once', () =>
    withMembers(async (start) => {
      const a = await start('a')
      await joinFor('first')
      // The page keeps calling the member that it has found first.
      await page.evaluate(() => cart.run(add, 'tea'))
      await start('b')
      const key = await keyAt('b')
      await expect.poll(() => a.portal.call('cart#servedBy', key), patiently).toBe('b')
      const call = await beginCall(key)
      a.signal('SIGSTOP')
      await call.commit()
      a.signal('SIGKILL')
      expect(await call.result).toBe(1)
      expect([call.runs(), await itemsOf(key)]).toEqual([1, ['tea']])
    }))

  test('a call whose member dies before the commit runs again elsewhere', () =>
    withMembers(async (start) => {
      const [a, b] = await Promise.all([start('a'), start('b')])
      const key = await keyAt('a')
      // A member that does not know the other yet would run the call itself.
      for (const { portal } of [a, b]) await expect.poll(() => portal.call('cart#servedBy', key), patiently).toBe('a')
      await joinFor(key)
      const call = await beginCall(key)
      a.signal('SIGKILL')
      await expect.poll(() => call.runs(), patiently).toBeGreaterThan(1)
      await call.commit()
      expect(await call.result).toBe(1)
    }))

  test('a signal, a timeout, leaving the loop and leaving the mesh end a watch in the member too', () =>
    withMembers(async (start) => {
      const a = await start('a')
      await joinFor('ended')
      const ends = await page.evaluate(async () => {
        const controller = new AbortController()
        const aborted = cart.with({ signal: controller.signal }).watch()
        await aborted.next()
        controller.abort(new RangeError('enough'))
        for await (const { items } of cart.watch()) if (items.length === 0) break
        return [await failure(aborted.next()), await failure(Array.fromAsync(cart.with({ timeoutMs: 200 }).watch()))]
      })
      expect(ends).toMatchObject([{ message: 'enough' }, { name: 'DeadlineExceeded' }])
      const served = async (): Promise<number> =>
        (await a.portal.stats()).functions.find(({ id }) => id === 'cart#$watch')!.inFlight
      await expect.poll(served, patiently).toBe(0)
      await watch()
      await untilEvents('')
      expect(await served()).toBeGreaterThan(0)
      await page.evaluate(() => mesh.close())
      await untilEvents('', 'ended')
      await expect.poll(served, patiently).toBe(0)
    }))

  test('a missing right is named, whether or not the page sees a member', () =>
    withMembers(async (start) => {
      await start('a')
      for (const can of ['call cart#read', 'call shop#*']) {
        await joinFor('refused', [can])
        expect(
          await page.evaluate(() => Promise.all([failure(cart.run(add, 'tea')), failure(cart.watch().next())])),
        ).toMatchObject([
          { name: 'NotGranted', message: expect.stringContaining("--can 'call cart#add'") },
          { name: 'NotGranted', message: expect.stringContaining("--can 'call cart#$watch'") },
        ])
      }
    }))

  test('an ended invitation ends a watch, a running call and later calls', () =>
    withMembers(async (start) => {
      await start('a')
      const id = await joinFor('revoked')
      await watch()
      await untilEvents('')
      const call = await beginCall('revoked')
      await revokeGrant(id)
      const ended = { code: 'NOT_GRANTED', message: expect.stringContaining('revoked') }
      expect(await call.result).toMatchObject(ended)
      await untilEvents('', ended)
      await untilStatus('closed')
      expect(
        await page.evaluate(() => Promise.all([failure(cart.run(add, 'tea')), failure(cart.watch().next())])),
      ).toMatchObject([{ code: 'INVITATION_REFUSED' }, { code: 'INVITATION_REFUSED' }])
      expect(await itemsOf('revoked')).toEqual([])
    }))

  test('a timeout or a signal ends the pause between two attempts with its own error', async () => {
    await joinFor('paused')
    const errors = await page.evaluate(() =>
      Promise.all([
        failure(cart.with({ timeoutMs: 1_000 }).run(add, 'tea')),
        failure(
          cart
            .with({ signal: AbortSignal.timeout(1_000) })
            .watch()
            .next(),
        ),
      ]),
    )
    expect(errors).toMatchObject([{ name: 'DeadlineExceeded' }, { name: 'TimeoutError' }])
  })

  test('a call fails with NO_MEMBER when the last member has gone', async () => {
    await withMembers(async (start) => {
      await start('a')
      await joinFor('alone')
      await page.evaluate(() => cart.run(add, 'tea'))
    })
    expect(await page.evaluate(() => failure(cart.run(add, 'tea')))).toMatchObject({ code: 'NO_MEMBER' })
  })
})
