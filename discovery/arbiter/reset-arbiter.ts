import { GreenroomError, InvalidArgument } from '../../node/errors/errors.ts'
import type { Discovery } from '../shell/discovery.ts'

/** Makes this root's machine the only elector. @throws GreenroomError `ARBITER_EXISTS` */
export function resetArbiter(discovery: Discovery): void {
  const { arbiter, quorum, seat, registry } = discovery.state
  if (quorum !== undefined)
    throw new InvalidArgument('declared electors are never reset: restart all roots with another arbiter.quorum')
  if (seat === undefined) throw new InvalidArgument(`'${discovery.self.name}' has a parent: ask its root`)
  if (arbiter !== null)
    throw new GreenroomError(
      'ARBITER_EXISTS',
      `'${registry.get(arbiter.peerId)?.name}' is the arbiter, so no reset is needed`,
    )
  discovery.feed({ type: 'reset' })
}
