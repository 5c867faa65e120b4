import { failAfter, observeMesh } from '../../../index.ts'
import { explainActor, type Explanation, type HistoryEntry, type HistorySourceOptions } from '../../../observe.ts'
import { type MeshCommandOptions, withMeshName } from '../../kit/mesh/with-mesh.ts'
import { describeEntry, showActor, showEntry, showHistoryGap } from '../../kit/output/show-entry.ts'
import { shortId, visible } from '../../kit/output/text.ts'
import { isPrintedName, readPrinted } from '../../../node/input/names.ts'
import { unquote } from '../../../node/input/unquote.ts'

const WAITS_MS = 5_000

/** Prints why an actor ended or waits for an arbiter, or why a deployment was reverted. Returns the exit code. */
export async function why(actor: string, options: MeshCommandOptions): Promise<number> {
  return await withMeshName(options, async (mesh, output) => {
    const source = { mesh, timeoutMs: options.timeout }
    const explanation = await explainTyped(actor, source)
    // Unlike the history, this needs a running mesh. The gaps say if there is none.
    const waits = await failAfter(options.timeout ?? WAITS_MS, () => whyNoArbiter(mesh)).catch(() => null)
    if (output.json) return await output.document({ ...explanation, waits })
    if (waits !== null) await output.line(`claim, singleton and runOnArbiter wait for an arbiter: ${visible(waits)}`)
    for (const gap of explanation.gaps) output.note(`missing: ${showHistoryGap(gap)}`)
    const { reverts, state } = explanation
    if (reverts !== undefined) {
      for (const line of revertLines(reverts)) await output.line(line)
      if (state !== 'ended') return
      await output.line('\nThe last of its actors to end:')
    }
    for (const line of await linesOf(explanation, source)) await output.line(line)
  })
}

async function whyNoArbiter(mesh: string): Promise<string | null> {
  await using observer = await observeMesh({ mesh })
  return (await observer.snapshot({ limit: 0 })).election.waits ?? null
}

/** Also takes an actor in quotes, or as commands print it. In `name (id)`, both parts must match. */
async function explainTyped(actor: string, source: HistorySourceOptions): Promise<Explanation> {
  try {
    return await explainActor(actor, source)
  } catch (error) {
    const { name, idEnd } = readPrinted(unquote(actor)) ?? { name: '', idEnd: unquote(actor) }
    if (idEnd === actor) throw error
    const explanation = await explainActor(idEnd, source)
    if (name !== '' && !isPrintedName(name, explanation.actor.name)) throw error
    return explanation
  }
}

/** All hosts give the same reason, so it is printed once. */
function revertLines(reverts: readonly HistoryEntry[]): string[] {
  const { subject, why: reason = '' } = reverts.at(-1)!
  const [first, ...details] = reason.split('\n').map(visible)
  return [
    `${visible(subject!.name)} was reverted, because ${first}`,
    ...details.map((line) => `  ${line}`),
    ...reverts.map((entry) => `  ${showEntry({ ...entry, why: undefined })}`),
  ]
}

/** A reason often quotes that of its cause. It is printed only there. */
function showStep(entry: HistoryEntry, index: number, chain: readonly HistoryEntry[]): string {
  const isRepeated = chain.slice(index + 1).some((cause) => cause.why && entry.why?.includes(cause.why))
  return `  ${showEntry(isRepeated ? { ...entry, why: undefined } : entry)}`
}

/** @param id a peer id, or an entry id, which ends with the id suffix of the actor that recorded it */
async function nameOf(id: string, source: HistorySourceOptions): Promise<string> {
  const known = await explainActor(shortId(id), source).catch(() => undefined)
  return known === undefined ? `actor ${shortId(id)}` : showActor(known.actor)
}

async function linesOf(
  { actor, state, chain, cause, complete }: Explanation,
  source: HistorySourceOptions,
): Promise<string[]> {
  const name = showActor(actor)
  if (state === 'running') return [`${name} is running`]
  if (cause === undefined && actor.id === '')
    return [`no end of ${name} is recorded: if it is a deployed folder, see 'greenroom deployments' and its logs`]
  if (cause === undefined)
    return [`no end of ${name} is recorded: it was killed, its machine went down, or it runs out of reach`]
  const order = chain.length > 1 ? '. Each line was caused by the next' : ''
  const lines = [`${name} has ended${order}:`, ...chain.map(showStep)]
  if (complete) return [...lines, `first cause: ${describeEntry(cause)}`]
  if (cause.type === 'down' && cause.what === 'left')
    return [
      ...lines,
      `${showActor(cause.subject)} left in an orderly way. Only its own history can say why, and that is off or missing`,
    ]
  const silent = cause.cause === undefined ? showActor(cause.subject) : await nameOf(cause.cause, source)
  return [
    ...lines,
    `earliest known cause: ${describeEntry(cause)}`,
    `no entry of ${silent} tells more: it was killed or cut off, or its history is off or missing. For a deployment, 'greenroom deployments' has the reason`,
  ]
}
