import { explainActor, type Explanation, type HistoryEntry } from '../../index.ts'
import { type MeshCommandOptions, withMeshName } from '../mesh/with-mesh.ts'
import { describeEntry, showActor, showEntry, showHistoryGap } from '../output/show-entry.ts'
import { shortId } from '../output/text.ts'

/** Prints why an actor ended. Returns the exit code. */
export async function why(actor: string, options: MeshCommandOptions): Promise<number> {
  return await withMeshName(options, async (mesh, output) => {
    const explanation = await explainActor(actor, { mesh, timeoutMs: options.timeout })
    if (output.json) return await output.document(explanation)
    for (const gap of explanation.gaps) output.note(`missing: ${showHistoryGap(gap)}`)
    for (const line of linesOf(explanation)) await output.line(line)
  })
}

/** A reason often quotes that of its cause. It is printed only there. */
function showStep(entry: HistoryEntry, index: number, chain: readonly HistoryEntry[]): string {
  const isRepeated = chain.slice(index + 1).some((cause) => cause.why && entry.why?.includes(cause.why))
  return `  ${showEntry(isRepeated ? { ...entry, why: undefined } : entry)}`
}

function linesOf({ actor, state, chain, cause, complete }: Explanation): string[] {
  const name = showActor(actor)
  if (state === 'running') return [`${name} is running`]
  if (cause === undefined)
    return [`no end of ${name} is recorded: it was killed, its host went down, or it runs out of reach`]
  const lines = [`${name} has ended. Each line was caused by the next:`, ...chain.map(showStep)]
  if (complete) return [...lines, `first cause: ${describeEntry(cause)}`]
  // An entry id ends with the id suffix of the actor that recorded it.
  const silent = cause.cause === undefined ? showActor(cause.subject) : `actor ${shortId(cause.cause)}`
  return [
    ...lines,
    `earliest known cause: ${describeEntry(cause)}`,
    `no entry of ${silent} tells more: it was killed or cut off, or its history is off or missing`,
  ]
}
