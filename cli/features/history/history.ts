import { type HistorySourceOptions, readHistory, verifyHistory } from '../../../observe.ts'
import { EXIT } from '../../kit/command-error.ts'
import { chooseSpelling } from '../../kit/input/choices.ts'
import { possibleNames } from '../../kit/mesh/find-one.ts'
import { withMeshName } from '../../kit/mesh/with-mesh.ts'
import type { Output } from '../../kit/output/output.ts'
import { ENTRY_TYPES, showEntry, showHistoryGap } from '../../kit/output/show-entry.ts'
import { shortId, visible } from '../../kit/output/text.ts'
import type { HistoryCommandOptions } from './declare.ts'

const HOW_TO_RECORD = "'greenroom up' records history, and so do programs with the option history: true"

/** Prints or verifies the merged history of a mesh. Returns the exit code. */
export async function history(options: HistoryCommandOptions['history']): Promise<number> {
  const { since, follow, timeout: timeoutMs } = options
  const actors = options.actor && possibleNames(options.actor)
  // A program's own entry may be named like a built-in type in another letter case.
  const types = options.type?.flatMap((type) => [...new Set([type, chooseSpelling(type, ENTRY_TYPES)])])
  return await withMeshName(options, async (mesh, output) => {
    if (options.verify === true) return await verify({ mesh, timeoutMs }, output)
    // An unknown name is no error, because programs name their own entries.
    const unknown = new Set(types?.filter((type) => !ENTRY_TYPES.includes(chooseSpelling(type, ENTRY_TYPES))))
    // With --follow, the loop below does not end.
    if (follow === true) noteUnknown(unknown, output)
    const isFiltered = (since ?? actors ?? types) !== undefined
    let isEmpty = true
    let hasEntries = false
    let isRefused = false
    for await (const item of readHistory({ mesh, timeoutMs, since, actors, types, follow })) {
      // A host that was not read may well have entries.
      isEmpty &&= 'missing' in item && (isFiltered || item.missing !== 'unreachable')
      if ('missing' in item) isRefused ||= item.refused === true
      else {
        hasEntries = true
        unknown.delete(item.type === 'custom' ? (item.what ?? '') : item.type)
      }
      if (output.json) await output.item(item)
      else if ('missing' in item) output.note(`missing: ${showHistoryGap(item)}`)
      else await output.line(showEntry(item))
    }
    if (isEmpty && !output.json)
      output.note(isFiltered ? `no entry of mesh '${mesh}' matches` : `mesh '${mesh}' has no entries: ${HOW_TO_RECORD}`)
    if (follow !== true) noteUnknown(unknown, output)
    return isRefused && !hasEntries ? EXIT.failed : EXIT.done
  })
}

function noteUnknown(names: ReadonlySet<string>, output: Output): void {
  if (names.size === 0 || output.json) return
  const given = Array.from(names, (name) => `'${visible(name)}'`).join(' or ')
  output.note(
    `no built-in type is called ${given}: --type takes ${ENTRY_TYPES.join(', ')}, or a name given to recordHistory`,
  )
}

async function verify(source: HistorySourceOptions, output: Output): Promise<number> {
  const result = await verifyHistory(source)
  if (output.json) await output.document(result)
  else {
    for (const gap of result.gaps) output.note(`missing: ${showHistoryGap(gap)}`)
    for (const { id, host, entries, copies } of result.logs)
      await output.line(`${visible(host)} (log ${shortId(id)}): intact entries ${entries}, copies ${copies}`)
    for (const problem of result.problems) await output.line(`problem: ${showHistoryGap(problem)}`)
    if (result.logs.length === 0) output.note(`mesh '${source.mesh}' has no sealed entries: ${HOW_TO_RECORD}`)
    else if (result.ok) await output.line('no change was found')
  }
  return result.ok ? EXIT.done : EXIT.failed
}
