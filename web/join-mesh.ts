import { type ActorRef, InvalidArgument } from '../node/errors/errors.ts'
import { checkActorName } from '../node/input/actor-name.ts'
import * as option from '../node/input/option-types.ts'
import { type OptionTypes, readOptions, showGiven } from '../node/input/read-options.ts'
import { CancelScope } from '../node/scopes/cancel-scope.ts'
import { readTopicName } from '../patterns/topic/topic-name.ts'
import { readGuestInvitation } from '../rpc/guest/guest-invitation.ts'
import type { Welcome } from '../rpc/guest/guest-protocol.ts'
import type { Subscription } from '../rpc/streams/fan-out.ts'
import { type Connection, gatewayOf } from './connection.ts'
import { dial, gatewayUrls, urlType } from './dial.ts'
import { Directory } from './directory.ts'
import { PageEntity } from './entity.ts'
import { PagePortal } from './portal.ts'
import { Publisher } from './publisher.ts'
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
 * Joins a mesh as a guest of its gateway. Once joined, the page reconnects by itself.
 *
 * @param invitation the line from `greenroom invite --can …`
 * @throws InvalidArgument naming the invalid option
 * @throws GreenroomError `BAD_INVITATION`, `INVITATION_REFUSED`, `GATEWAY_BUSY` or `GATEWAY_UNREACHABLE`
 * @example
 * ```ts
 * const mesh = await joinMesh(invitation)
 * console.log(await mesh.portal('shop').call('shop#price', 14))
 * ```
 */
export async function joinMesh(invitation: string, options: WebJoinOptions = {}): Promise<WebMesh> {
  const { name = 'page', url, offlineWaitMs = PAGE_OFFLINE_WAIT_MS, signal } = readOptions('joinMesh', options, OPTIONS)
  if (typeof invitation !== 'string')
    throw new InvalidArgument(`joinMesh takes the text of an invitation first, got ${showGiven(invitation)}`)
  const guest = readGuestInvitation(invitation)
  const urls = url === undefined ? gatewayUrls(guest.addresses) : [String(url)]
  const redial = async (scope: CancelScope): Promise<Connection> => await dial(urls, guest, name, scope)
  signal?.throwIfAborted()
  const scope = new CancelScope()
  const leave = (): void => scope.cancel()
  signal?.addEventListener('abort', leave, { signal: scope.signal })
  try {
    const connection = await redial(scope)
    const session = new Session(connection, { gateway: gatewayOf(guest), offlineWaitMs, redial })
    scope.onCancel(() => session.close())
    return meshOf(session, guest.mesh, connection.welcome, leave)
  } catch (error) {
    leave()
    signal?.throwIfAborted()
    throw error
  }
}

function meshOf(session: Session, mesh: string, { can, expires }: Welcome, close: () => void): WebMesh {
  const gateway = new PagePortal(session)
  const publisher = new Publisher(gateway)
  const directory = new Directory(session)
  return {
    name: mesh,
    can,
    expires,
    get status() {
      return session.status
    },
    onStatus: (listener) => session.onStatus(listener),
    portal: (actor) => new PagePortal(session, readActor(actor)),
    actors: async () => await directory.actors(),
    entity: (kind, key) => new PageEntity(session, directory, kind, key),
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
