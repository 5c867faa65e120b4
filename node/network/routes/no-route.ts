import { showActor } from '../../errors/errors.ts'
import type { RoutePlan } from './route-map.ts'

/** What makes two programs reach each other. */
export const ROUTE_ADVICE =
  "let both machines connect to one root with an open port, such as 'greenroom up', or open a port of one to the other"

/** Why one root did not relay. */
export type Refusal =
  /** The caller cannot connect to it. */
  | 'unreachable'
  /** It cannot connect to the peer. */
  | 'no-route'
  /** It reaches the peer only through another relay. */
  | 'too-far'
  | 'off'
  | 'full'
  | 'peer-off'

const OF_RELAY: Readonly<Partial<Record<Refusal, string>>> = {
  unreachable: 'cannot be reached',
  off: "has relay: 'off'",
  full: 'relays as many connections as it can',
}

const OFF = "has relay: 'off', or listens only on loopback, so it is not relayed: remove that option"

/** Names both ends, the cause and the cure. @param refusals by the name of each root that was asked */
export function describeNoRoute(
  self: { readonly name: string; readonly isOff: boolean },
  peer: string,
  plan: Pick<RoutePlan, 'name' | 'isOff'>,
  refusals: readonly (readonly [relay: string, refusal: Refusal])[],
): string {
  const ends = `${self.name} has no route to ${showActor({ name: plan.name, id: peer })}: its addresses do not answer`
  const isPeerOff = plan.isOff || refusals.some(([, refusal]) => refusal === 'peer-off')
  if (self.isOff) return `${ends}, and the program of ${self.name} ${OFF}, or open a port of the other to it`
  if (isPeerOff) return `${ends}, and its program ${OFF}, or open a port of it`
  const answers = refusals.map(([relay, refusal]) => `${relay} ${OF_RELAY[refusal] ?? 'is not connected to it'}`)
  const asked = answers.length === 0 ? '' : ` (${answers.join('; ')})`
  return `${ends}, and no root relays between the two${asked}. If it is running, ${ROUTE_ADVICE}`
}
