import type { ActorRef } from '../errors/errors.ts'
import { visible } from './safe-text.ts'

/** Length of the peer id suffix that is displayed. */
export const ID_CHARACTERS = 8

export function shortId(id: string): string {
  return visible(id.slice(-ID_CHARACTERS))
}

/** An actor's name, or its id suffix if the name is unknown. */
export function showName({ name, id }: ActorRef): string {
  return visible(name) || shortId(id)
}
