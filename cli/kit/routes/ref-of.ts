import type { ActorRef } from '../../../index.ts'
import { showName } from '../output/text.ts'
import type { Ref } from './messages.ts'

export function refOf(actor: ActorRef): Ref {
  return { name: showName(actor), id: actor.id }
}
