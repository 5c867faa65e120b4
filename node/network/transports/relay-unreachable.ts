/** A dial failed at the relay, which says nothing about the peer behind it. */
export class RelayUnreachable extends Error {
  override readonly name = 'RelayUnreachable'
}
