import { type ActorRef, InvalidArgument } from '../node/errors/errors.ts'
import { checkActorName } from '../node/input/actor-name.ts'
import * as option from '../node/input/option-types.ts'
import { type OptionTypes, readOptions, showGiven } from '../node/input/read-options.ts'
import { CancelScope } from '../node/scopes/cancel-scope.ts'
import { countOf } from '../patterns/topic/batch.ts'
import { PUBLISH } from '../patterns/topic/builtins.ts'
import { Outbox } from '../patterns/topic/outbox.ts'
import { readTopicName } from '../patterns/topic/topic-name.ts'
import { ask } from '../rpc/functions/define-builtin.ts'
import { readGuestInvitation } from '../rpc/guest/guest-invitation.ts'
import type { Subscription } from '../rpc/streams/fan-out.ts'
import { OrderedCalls } from './call-order.ts'
import { type Destination, dial, gatewayUrls, urlType } from './dial.ts'
import { Directory } from './directory.ts'
import { PageEntities } from './entities.ts'
import { PageEntity } from './entity.ts'
import { asGuest, asUser } from './handshake.ts'
import { OwnCommits } from './own-commits.ts'
import { PagePortal } from './portal.ts'
import type { Redial } from './reconnector.ts'
import { PageRun } from './run.ts'
import { PAGE_LOGIN_ATTEMPTS, PAGE_OFFLINE_WAIT_MS, Session } from './session.ts'
import { subscribe } from './subscribe.ts'
import type { WebJoinOptions, WebMesh, WebPortal, WebTopic, WebUrl } from './types.ts'

const OPTIONS: OptionTypes<WebJoinOptions> = {
  name: option.checkedBy<string>(checkActorName),
  url: (value, path) => (typeof value === 'function' ? (value as WebUrl) : urlType(value, path)),
  offlineWaitMs: option.milliseconds(0),
  signal: option.signal,
}

interface TopicQueue {
  readonly outbox: Outbox
  /** One for each message in the outbox, in order. */
  readonly receipts: PromiseWithResolvers<unknown>[]
}

/**
 * Joins a mesh: as the logged-in user of a service that calls `acceptPages`, or as a guest with an invitation. Once
 * joined, the page reconnects by itself.
 *
 * @param to the options with the service's `url`, or the line from `greenroom invite --can …`
 * @param options for a guest
 * @throws InvalidArgument naming the invalid option
 * @throws GreenroomError `LOGIN_REFUSED`, `BAD_INVITATION`, `INVITATION_REFUSED`, `GATEWAY_BUSY` or `GATEWAY_UNREACHABLE`
 * @example
 * ```ts
 * const mesh = await joinMesh({ url: '/mesh' })
 * console.log(await mesh.portal('shop').call('shop#price', 14))
 * ```
 */
export function joinMesh(to: WebJoinOptions & { readonly url: WebUrl }): Promise<WebMesh & { readonly user: string }>
export function joinMesh(to: string, options?: WebJoinOptions): Promise<WebMesh>
export async function joinMesh(to: string | WebJoinOptions, options: WebJoinOptions = {}): Promise<WebMesh> {
  if (typeof to !== 'string' && !to?.url)
    throw new InvalidArgument(
      `joinMesh takes the text of an invitation first, or { url: '/mesh' }, got ${to?.constructor === Object ? 'no url' : showGiven(to)}`,
    )
  const given = typeof to === 'string' ? options : { ...options, ...to }
  const { name = 'page', url, offlineWaitMs = PAGE_OFFLINE_WAIT_MS, signal } = readOptions('joinMesh', given, OPTIONS)
  const destination = typeof to === 'string' ? gatewayOf(to, url, name) : serviceAt(url!, name)
  const redial: Redial = async (within, timeoutMs) => await dial(destination, within, timeoutMs)
  const loginAttempts = typeof url === 'function' ? PAGE_LOGIN_ATTEMPTS : 1
  signal?.throwIfAborted()
  const scope = new CancelScope()
  const leave = (): void => scope.cancel()
  signal?.addEventListener('abort', leave, { signal: scope.signal })
  try {
    const connection = await dial(destination, scope)
    const session = new Session(connection, { offlineWaitMs, loginAttempts, redial })
    scope.onCancel(() => session.close())
    return meshOf(session, leave)
  } catch (error) {
    leave()
    signal?.throwIfAborted()
    throw error
  }
}

function gatewayOf(text: string, url: WebJoinOptions['url'], name: string): Destination {
  if (/^(?:\/|wss?:)\S*$/.test(text) && !text.includes('greenroom:'))
    throw new InvalidArgument("joinMesh takes a URL as an option, as in joinMesh({ url: '/mesh' })")
  const invitation = readGuestInvitation(text)
  const own = url === undefined ? gatewayUrls(invitation.addresses) : []
  return {
    urls: async () => (url === undefined ? own : await urlsOf(url)),
    handshake: asGuest(invitation, name),
    what: `the gateway of mesh '${invitation.mesh}'`,
    advice: 'check that it runs there',
  }
}

async function urlsOf(url: WebUrl): Promise<string[]> {
  return [typeof url === 'function' ? urlType(await url(), 'its result') : String(url)]
}

function serviceAt(url: WebUrl, name: string): Destination {
  const advice =
    "check that acceptPages has this path and this page's origin, and that any proxy forwards WebSockets (Vite: ws: true)"
  return { urls: async () => await urlsOf(url), handshake: asUser(name), what: 'the service', advice }
}

function meshOf(session: Session, close: () => void): WebMesh {
  const gateway = new PagePortal(session)
  const publisher = new Publisher(gateway)
  const directory = new Directory(session)
  const parts = { session, directory, calls: new OrderedCalls(), commits: new OwnCommits() }
  return {
    name: session.welcome.mesh,
    user: session.welcome.user,
    get can() {
      return session.welcome.can
    },
    get expires() {
      return session.welcome.expires
    },
    get status() {
      return session.status
    },
    onStatus: (listener) => session.onStatus(listener),
    portal: (actor) => new PagePortal(session, readActor(actor)),
    actors: async () => await directory.actors(),
    // Only the compiler knows of the overloads.
    entity: ((kind: string, key: string) => new PageEntity(parts, kind, key)) as unknown as WebMesh['entity'],
    entities: ((kind: string) => new PageEntities(session, directory, kind)) as unknown as WebMesh['entities'],
    workflow: ((name: string, key: string) => new PageRun(parts, name, key)) as WebMesh['workflow'],
    topic: <T>(given: string): WebTopic<T> => {
      const name = readTopicName(given)
      return {
        name,
        publish: async (message) => await publisher.publish(name, message),
        subscribe: async (options = {}) => (await subscribe(session, name, options)) as Subscription<T>,
      }
    },
    close,
    [Symbol.dispose]: close,
  }
}

function readActor(actor: string | ActorRef): ActorRef | { readonly name: string } {
  if (typeof actor === 'object' && typeof actor?.id === 'string') return { name: actor.name, id: actor.id }
  checkActorName(actor as string)
  return { name: actor as string }
}

/** Sends a page's messages in batches. Each topic has its own queue, so a refused topic fails no other. */
class Publisher {
  readonly #gateway: WebPortal
  readonly #queues = new Map<string, TopicQueue>()

  constructor(gateway: WebPortal) {
    this.#gateway = gateway
  }

  /** Resolves when the gateway has the message. */
  async publish(topic: string, message: unknown): Promise<void> {
    const queue = this.#queues.get(topic) ?? this.#newQueue(topic)
    void queue.outbox.add(topic, message)
    this.#queues.set(topic, queue)
    const receipt = Promise.withResolvers<unknown>()
    queue.receipts.push(receipt)
    await receipt.promise
  }

  #newQueue(topic: string): TopicQueue {
    const receipts: TopicQueue['receipts'] = []
    const outbox = new Outbox(async (publications) => {
      const sent = ask(this.#gateway, PUBLISH, publications)
      const count = publications.reduce((sum, [, batch]) => sum + countOf(batch), 0)
      for (const receipt of receipts.splice(0, count)) receipt.resolve(sent)
      await sent.catch(() => {})
      if (receipts.length === 0) this.#queues.delete(topic)
    })
    return { outbox, receipts }
  }
}
