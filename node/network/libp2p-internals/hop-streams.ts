import type { Libp2p, Stream } from '@libp2p/interface'

type Registrar = Pick<Libp2p, 'handle'>

/**
 * Gives a relay server streams that take one `message` listener at a time.
 *
 * circuit-relay-v2 4.2 joins its streams with `pipe(src, dst, src)`, which attaches two queues to `src` and reads only the
 * first. The second would keep every byte that the dialler sends for as long as the connection lasts. A relay with a data
 * limit adds a counting listener too, so this suits only relays without one.
 */
export function withSingleReader<C extends { readonly registrar: Registrar }>(components: C): C {
  const { registrar } = components
  const handle: Registrar['handle'] = async (protocol, handler, options) =>
    await registrar.handle(
      protocol,
      async (stream, connection) => await handler(singleReader(stream), connection),
      options,
    )
  const narrowed = Object.create(registrar, { handle: { value: handle } }) as unknown
  return Object.create(components, { registrar: { value: narrowed } }) as C
}

function singleReader(stream: Stream): Stream {
  // Metrics may be listening already.
  const others = stream.listenerCount('message')
  const add = stream.addEventListener.bind(stream) as EventTarget['addEventListener']
  const addEventListener: EventTarget['addEventListener'] = (type, ...rest) => {
    if (type !== 'message' || stream.listenerCount(type) <= others) add(type, ...rest)
  }
  return Object.assign(stream, { addEventListener })
}
