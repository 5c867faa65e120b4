import { failAfter, type LogLevel } from '../../index.ts'
import { DRAIN_WAIT_MS, END_MS } from '../mesh/act-timeouts.ts'
import type { MeshView } from '../mesh/mesh-view.ts'
import { visible } from '../output/text.ts'
import { HttpError } from './guard.ts'
import type { ActRequest } from './messages.ts'

/** Carries out an act and describes the result. The mesh records it with the name of the user who runs the server. */
export async function performAct(meshView: MeshView, { act, actor, reason, level }: ActRequest): Promise<string> {
  const { observer } = meshView
  const member = meshView.members().find(({ id }) => id === actor)
  if (member === undefined) throw notInMesh()
  const name = visible(member.name)
  if (act === 'level') {
    if (level === undefined) throw new HttpError(400, "the request lacks 'level'")
    const [outcome] = await observer.setLogLevel(level as LogLevel, { where: ({ id }) => id === actor })
    if (outcome === undefined) throw notInMesh()
    if (outcome.why !== undefined) throw new HttpError(502, `${name} did not answer: ${outcome.why}`)
    return `The log level of ${name} and its descendants is ${level}`
  }
  const why = { reason: reason || 'requested in the dashboard' }
  if (act === 'drain') {
    const { complete } = await failAfter(DRAIN_WAIT_MS, async () => await observer.drain(member, why))
    if (!complete) throw new HttpError(504, `${name} is stopping, but not all its calls had finished`)
    return `${name} has finished its calls and is stopping`
  }
  await failAfter(END_MS, async () => await observer[act](member, why))
  return `${name} was ${act === 'kill' ? 'killed' : 'asked to stop'}`
}

function notInMesh(): HttpError {
  return new HttpError(404, 'that actor is not in the mesh: it may have ended')
}
