import { CommandError, EXIT } from '../../kit/command-error.ts'
import { readKey } from '../../kit/input/read-key.ts'
import { visible } from '../../kit/output/text.ts'
import { showKey } from '../show-stored.ts'
import type { RunsOptions } from './declare.ts'
import { withSources } from './sources.ts'
import { treeLines } from './tree-lines.ts'
import { withValues } from './tree-values.ts'

/** Prints a run as a tree. Returns the exit code. */
export async function showRun(workflow: string, given: string, options: RunsOptions['show']): Promise<number> {
  const key = readKey(given, 'the key')
  return await withSources(options, async (sources, output) => {
    if (!sources.isServed(workflow)) await sources.requireStored(workflow)
    const source = await sources.of(workflow)
    const tree = await source.readTree(key, options.all !== true && !output.json)
    if (tree[0]!.status === 'new') {
      const why = `${visible(workflow)} has no run ${showKey(key)}: 'greenroom runs ${visible(workflow)}' lists the keys`
      throw new CommandError('NO_SUCH_RUN', EXIT.noActor, why)
    }
    const rows = options.values === true ? await withValues(sources, tree) : tree
    if (output.json) return await output.document(rows)
    for (const line of treeLines(rows)) await output.line(line)
    if (rows.some(({ isFolded }) => isFolded)) output.note('--all shows the steps of the folded children')
  })
}
