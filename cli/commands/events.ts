import type { MeshEvent } from '../../index.ts'
import { includesName } from '../../node/input/names.ts'
import { CommandError } from '../command-error.ts'
import { type LookOptions, lookInto } from '../mesh/with-mesh.ts'
import type { MeshSight } from '../mesh/mesh-view.ts'
import { showEvent } from '../output/show-event.ts'
import { showTime } from '../output/text.ts'

/** Events of before that are shown, unless told otherwise. */
export const RECENT_EVENTS = 50
/** Events that can be asked for of what was before. */
const MOST_RECALLED = 1_000

export interface EventsOptions extends LookOptions {
  readonly follow?: boolean
  readonly recent?: number
  readonly type?: readonly string[]
}

/** Prints what has happened in the mesh and, when it is followed, what happens; gives the exit code. */
export async function events(given: readonly string[], options: EventsOptions): Promise<number> {
  const { recent = RECENT_EVENTS, follow = false, type, timeout } = options
  return await lookInto(options, async (sight, output) => {
    const names = sight.members().map(({ name }) => name)
    // who is gone is nobody's name any more, and what became of it is what is asked for
    const actors = given.map((one) =>
      includesName(names, one) || isGone(sight, one, follow) ? one : sight.member(one).id,
    )
    // of what is remembered, those of one type are looked for among all
    const asked = follow || type === undefined ? recent : MOST_RECALLED
    const all = sight.observer.events({
      recent: asked,
      follow,
      ...(given.length === 0 ? {} : { actors }),
      ...(timeout === undefined ? {} : { timeoutMs: timeout }),
    })
    const isWanted = (event: MeshEvent): boolean => type === undefined || type.includes(event.type)
    const print = async (event: MeshEvent): Promise<void> => {
      if (output.json) await output.item(event)
      else await output.line(`${showTime(event.at)} ${showEvent(event)}`)
    }
    if (follow) {
      for await (const event of all) if (isWanted(event)) await print(event)
      return
    }
    const known: MeshEvent[] = []
    for await (const event of all) if (isWanted(event)) known.push(event)
    // somebody has mistyped, perhaps: says who there is
    if (known.length === 0) for (const one of given) if (!includesName(names, one)) sight.member(one)
    if (known.length === 0 && !output.json) output.note('nothing such is remembered')
    for (const event of known.slice(Math.max(0, known.length - recent))) await print(event)
  })
}

function isGone(sight: MeshSight, given: string, follow: boolean): boolean {
  if (follow) return false
  try {
    sight.member(given)
    return false
  } catch (error) {
    if (error instanceof CommandError && error.code === 'NO_SUCH_ACTOR') return true
    throw error
  }
}
