// Pages whose every received byte is recorded. Each key, text and watcher is a marker such as `<text 7>`. A model says
// which markers a user was ever allowed, and what each request must return.
import assert from 'node:assert/strict'
import { NotGranted } from '../../../index.ts'
import type { TestMesh } from '../../../testing/index.ts'
import { joinMesh, named, type WebMesh } from '../../../web/index.ts'
import { eventually } from '../../support/eventually.ts'
import { within } from '../../support/within.ts'
import * as Diaries from './fixtures/diaries.ts'
import { collect, type openService, openValve } from './support.ts'

export const USERS = ['ada', 'bob', 'faulty'] as const
export const KEYS = [0, 1] as const
export const ROUTES = ['write', 'complain', 'read', 'list', 'watch', 'presence', 'reconnect', 'bypass'] as const
/** All users give their calls the same id. */
export const ID = 'order-1'
const MARKER = /<\w+ \d+>/g

const write = named<typeof Diaries.write>('diary#write')
const complain = named<typeof Diaries.complain>('diary#complain')

export type Service = Awaited<ReturnType<typeof openService>>

interface Request {
  readonly route: (typeof ROUTES)[number]
  readonly user: string
  readonly key: number
  readonly id: string | undefined
}

interface Visitor {
  readonly page: WebMesh
  readonly valve: Awaited<ReturnType<typeof openValve>>
  /** The markers that the user may have received. */
  readonly allowed: Set<string>
}

interface Key {
  readonly name: string
  /** A user who watches only this key, and so is a marker of its presence. */
  readonly watcher: string
  readers: readonly string[]
  text: string
  /** By user and id. */
  readonly results: Map<string, string>
  readonly follows: Set<{ readonly user: string; readonly ended: Promise<unknown>; readonly isCurrent: () => boolean }>
}

let markers = 0

function marker(what: string): string {
  markers += 1
  return `<${what} ${markers}>`
}

/** One run of the property, on keys of its own. */
export class PrivacyModel implements AsyncDisposable {
  readonly #mesh: TestMesh
  readonly #services: readonly Service[]
  readonly #resources = new AsyncDisposableStack()
  readonly #prefix = `run ${markers}/`
  readonly #visitors = new Map<string, Visitor>()
  readonly #keys = KEYS.map((index): Key => ({
    name: `${this.#prefix}${index} ${marker('key')}`,
    watcher: marker('watcher'),
    readers: [],
    text: '',
    results: new Map(),
    follows: new Set(),
  }))

  constructor(mesh: TestMesh, services: readonly Service[]) {
    this.#mesh = mesh
    this.#services = services
  }

  async open(firstReaders: readonly (readonly string[])[]): Promise<void> {
    for (const [index, user] of USERS.entries()) {
      const valve = this.#resources.use(await openValve(this.#services[index % this.#services.length]!.port))
      const page = this.#resources.use(await joinMesh({ url: `${valve.url}?user=${user}` }))
      this.#visitors.set(user, { page, valve, allowed: new Set() })
    }
    for (const index of KEYS) {
      await this.admit(index, firstReaders[index]!)
      const { name, watcher } = this.#keys[index]!
      const page = this.#resources.use(await this.#services[0]!.join(watcher))
      await page.entity('diary', name).watch().next()
    }
  }

  /** The same commit has a new text, which the users whom it removes must not get. All then repeat their calls. */
  async admit(index: number, users: readonly string[]): Promise<void> {
    const key = this.#keys[index]!
    const state = { readers: [...users, key.watcher], text: marker('text'), hidden: marker('hidden') }
    key.readers = users
    this.#setText(key, state.text)
    await this.#mesh.act(() => Diaries.diaries.get(key.name).run(Diaries.reset, state))
    for (const follow of key.follows) {
      if (users.includes(follow.user)) continue
      assertRefused(await within('the end of a watch', follow.ended))
      key.follows.delete(follow)
    }
    for (const user of USERS) if (key.results.has(`${user} ${ID}`)) await this.#call('write', user, key, ID)
  }

  async request({ route, user, key: index, id }: Request): Promise<void> {
    const key = this.#keys[index]!
    const { page, valve } = this.#visitors.get(user)!
    if (route === 'reconnect') await reconnect(page, valve)
    else if (route === 'bypass') await tryOtherForms(page, key.name)
    else if (route === 'list') await this.#list(user)
    else if (route === 'watch' || route === 'presence') await this.#follow(route, user, key)
    else await this.#call(route, user, key, id)
  }

  /** Waits until all allowed watches are current, and then checks the recordings. Returns how many markers they had. */
  async check(): Promise<number> {
    const follows = this.#keys.flatMap((key) => [...key.follows])
    await eventually('all watches are current', () => follows.every(({ isCurrent }) => isCurrent()), 15_000)
    let count = 0
    for (const [user, { valve, allowed }] of this.#visitors) {
      const received = valve.received().match(MARKER) ?? []
      for (const one of received) assert.ok(allowed.has(one), `${user} has received ${one}`)
      count += received.length
    }
    return count
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#resources.disposeAsync()
  }

  async #call(route: 'read' | 'complain' | 'write', user: string, key: Key, id: string | undefined): Promise<void> {
    const diary = this.#visitors.get(user)!.page.entity('diary', key.name)
    const text = marker('text')
    const options = id === undefined ? {} : { id }
    const calls = {
      read: () => diary.read(),
      complain: () => diary.with(options).run(complain),
      write: () => diary.with(options).run(write, text, marker('hidden')),
    }
    const outcome = await calls[route]().catch((error: unknown) => error)
    if (!key.readers.includes(user)) assertRefused(outcome)
    else if (route === 'read') assert.deepEqual(outcome, { text: key.text })
    else if (route === 'complain') assert.equal(String((outcome as Error).cause), `Error: the diary says ${key.text}`)
    else assert.equal(outcome, this.#write(key, `${user} ${id ?? text}`, text))
  }

  async #follow(route: 'watch' | 'presence', user: string, key: Key): Promise<void> {
    const diary = this.#visitors.get(user)!.page.entity('diary', key.name)
    const { seen, ended } = collect<unknown>(diary[route]())
    const isCurrent = () => JSON.stringify(seen.slice(-1)).includes(route === 'watch' ? key.text : key.watcher)
    if (key.readers.includes(user)) return void key.follows.add({ user, ended, isCurrent })
    assertRefused(await within('the refusal', ended))
    assert.deepEqual(seen, [])
  }

  async #list(user: string): Promise<void> {
    const rows = this.#visitors.get(user)!.page.portal('south').stream('diary#$list', { prefix: this.#prefix })
    const own = this.#keys.filter((key) => key.readers.includes(user))
    const views = own.map(({ name, text }) => ({ key: name, state: { text } }))
    assert.deepEqual(await Array.fromAsync(rows), views)
  }

  /** Returns the result of a write. A repeat has the first one's, and changes nothing. */
  #write(key: Key, call: string, text: string): string {
    if (!key.results.has(call)) {
      key.results.set(call, key.text)
      this.#setText(key, text)
    }
    return key.results.get(call)!
  }

  #setText(key: Key, text: string): void {
    key.text = text
    const visible = `${key.name} ${key.watcher} ${text}`.match(MARKER)!
    for (const user of key.readers) for (const one of visible) this.#visitors.get(user)!.allowed.add(one)
  }
}

function assertRefused(outcome: unknown): void {
  assert.ok(outcome instanceof NotGranted, `expected NotGranted, got ${String(outcome)}`)
}

async function reconnect(page: WebMesh, valve: Visitor['valve']): Promise<void> {
  const isBack = Promise.withResolvers<void>()
  const stop = page.onStatus((status) => status === 'connected' && isBack.resolve())
  valve.cut()
  await isBack.promise
  stop()
}

/** The forms in which actors and guests ask a member. None of them is for a user. */
async function tryOtherForms(page: WebMesh, key: string): Promise<void> {
  const member = page.portal('south')
  const first = async (stream: AsyncIterable<unknown>) => await stream[Symbol.asyncIterator]().next()
  const envelope = [key, 'call', 0, Date.now() + 10_000, false, null, []]
  const attempts = await Promise.allSettled([
    member.call('diary#$read', [key]),
    member.call('diary#write', envelope, '', ''),
    member.call('diary#$watch', key),
    member.call('greenroom#invoke', 'diary#$read', {}, key),
    member.call('greenroom#entityWork', 'diary', key, 0, true),
    first(member.stream('diary#$watch', key)),
    first(member.stream('diary#$watch', [key])),
    first(member.stream('diary#$presence', key)),
    first(member.stream('diary#$list', [{}])),
    first(member.stream('greenroom#entityFeed', 'diary#$watch', new ReadableStream())),
  ])
  for (const { status } of attempts) assert.equal(status, 'rejected')
}
