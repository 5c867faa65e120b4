import { styleText } from 'node:util'
import type { FindOptions, LogLine, LogLevel } from '../../index.ts'
import { visibleLogText } from '../../node/actor/escape-controls.ts'
import { includesName } from '../../node/input/names.ts'
import { findEach } from '../mesh/find-one.ts'
import { type LookOptions, lookInto } from '../mesh/with-mesh.ts'
import type { MeshSight } from '../mesh/mesh-view.ts'
import { showGap } from '../output/show-event.ts'
import { shortId, showTime, visible } from '../output/text.ts'

/** Lines of before that are shown, unless told otherwise. */
export const RECENT_LINES = 100

export interface LogsOptions extends LookOptions {
  readonly level?: LogLevel
  readonly recent?: number
  readonly follow?: boolean
}

/** Prints lines of the logs of all actors, or of some; gives the exit code. */
export async function logs(given: readonly string[], options: LogsOptions): Promise<number> {
  const { level = 'trace', recent = RECENT_LINES, follow = false } = options
  return await lookInto(options, async (sight, output) => {
    const lines = sight.observer.logs({ level, recent, follow, ...namesOf(sight, given) })
    let isSilent = true
    for await (const line of lines) {
      isSilent = false
      if (output.json) await output.item(line)
      else await output.line('text' in line ? showLine(line) : showGap(line))
    }
    if (isSilent && !output.json) output.note('nobody has written such a line')
  })
}

/** Sets from which level on actors, all or some with what is below them, write lines; gives the exit code. */
export async function setLevel(
  level: LogLevel,
  given: readonly string[],
  options: LookOptions & { readonly for?: number },
): Promise<number> {
  return await lookInto(options, async (sight, output) => {
    const outcomes = await sight.observer.setLogLevel(level, {
      ...(options.for === undefined ? {} : { forMs: options.for }),
      ...chosen(sight, given),
    })
    const reports = outcomes.map(({ actor: { name, id }, why }) => ({ name, id, level, silent: why ?? null }))
    if (output.json) await output.document(reports)
    else
      for (const { name, id, silent } of reports)
        await output.line(
          silent === null
            ? `${visible(name)} (${shortId(id)}) and what is below it write from ${level} on`
            : `${visible(name)} (${shortId(id)}) did not answer: ${visible(silent)}`,
        )
    return reports.every(({ silent }) => silent === null) ? 0 : 1
  })
}

function chosen(sight: MeshSight, given: readonly string[]): FindOptions {
  if (given.length === 0) return {}
  const ids = new Set(findEach(sight.members(), given).map(({ id }) => id))
  return { where: ({ id }) => ids.has(id) }
}

/** Names hold for those of the name that start later as well; what is an id stays one. */
function namesOf(sight: MeshSight, given: readonly string[]): { readonly actors?: readonly string[] } {
  if (given.length === 0) return {}
  const names = sight.members().map(({ name }) => name)
  return { actors: given.map((one) => (includesName(names, one) ? one : sight.member(one).id)) }
}

const COLOURS = { trace: 'gray', debug: 'cyan', info: 'green', warn: 'yellow', error: 'red' } as const

function showLine({ at, level, actor, area, text, call }: LogLine): string {
  const word = styleText(COLOURS[level], level.toUpperCase().padEnd(5), { stream: process.stdout })
  const where = `${visible(actor.name)} (${shortId(actor.id)}) ${visible(area)}${call === undefined ? '' : ` [${visible(String(call.id))}]`}`
  return `${showTime(at)} ${word} ${where}: ${visibleLogText(text)}`
}
