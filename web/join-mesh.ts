import { type ActorRef, InvalidArgument } from '../node/errors/errors.ts'
import { checkActorName } from '../node/input/actor-name.ts'
import * as option from '../node/input/option-types.ts'
import { type OptionTypes, readOptions, showGiven } from '../node/input/read-options.ts'
import { CancelScope } from '../node/scopes/cancel-scope.ts'
import { readTopicName } from '../patterns/topic/topic-name.ts'
import { readGuestInvitation } from '../rpc/guest/guest-invitation.ts'
import type { Subscription } from '../rpc/streams/fan-out.ts'
import type { Connection } from './connection.ts'
import { type Destination, dial, gatewayUrls, urlType } from './dial.ts'
import { Directory } from './directory.ts'
import { PageEntities } from './entities.ts'
import { PageEntity } from './entity.ts'
import { asGuest, asUser } from './handshake.ts'
import { PagePortal } from './portal.ts'
import { Publisher } from './publisher.ts'
import { PageRun } from './run.ts'
import { PAGE_OFFLINE_WAIT_MS, Session } from './session.ts'
import { subscribe } from './subscribe.ts'
import type { WebJoinOptions, WebMesh, WebTopic } from './types.ts'

const OPTIONS: OptionTypes<WebJoinOptions> = {
  name: option.checkedBy<string>(checkActorName),
  url: urlType,
  offlineWaitMs: option.milliseconds(0),
  signal: option.signal,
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
export function joinMesh(
  to: WebJoinOptions & { readonly url: string | URL },
): Promise<WebMesh & { readonly user: string }>
export function joinMesh(to: string, options?: WebJoinOptions): Promise<WebMesh>
export async function joinMesh(to: string | WebJoinOptions, options: WebJoinOptions = {}): Promise<WebMesh> {
  if (typeof to !== 'string' && !to?.url)
    throw new InvalidArgument(
      `joinMesh takes the text of an invitation first, or { url: '/mesh' }, got ${to?.constructor === Object ? 'no url' : showGiven(to)}`,
    )
  const given = typeof to === 'string' ? options : { ...options, ...to }
  const { name = 'page', url, offlineWaitMs = PAGE_OFFLINE_WAIT_MS, signal } = readOptions('joinMesh', given, OPTIONS)
  const destination = typeof to === 'string' ? gatewayOf(to, url, name) : serviceAt(String(url), name)
  const redial = async (scope: CancelScope): Promise<Connection> => await dial(destination, scope)
  signal?.throwIfAborted()
  const scope = new CancelScope()
  const leave = (): void => scope.cancel()
  signal?.addEventListener('abort', leave, { signal: scope.signal })
  try {
    const connection = await redial(scope)
    const session = new Session(connection, { offlineWaitMs, redial })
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
  return {
    urls: url === undefined ? gatewayUrls(invitation.addresses) : [String(url)],
    handshake: asGuest(invitation, name),
    what: `the gateway of mesh '${invitation.mesh}'`,
    advice: 'check that it runs there',
  }
}

function serviceAt(url: string, name: string): Destination {
  const advice =
    "check that acceptPages has this path and this page's origin, and that any proxy forwards WebSockets (Vite: ws: true)"
  return { urls: [url], handshake: asUser(name), what: 'the service', advice }
}

function meshOf(session: Session, close: () => void): WebMesh {
  const gateway = new PagePortal(session)
  const publisher = new Publisher(gateway)
  const directory = new Directory(session)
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
    entity: (kind, key) => new PageEntity(session, directory, kind, key),
    entities: (kind) => new PageEntities(session, directory, kind),
    workflow: (name, key) => new PageRun(session, directory, name, key),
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
