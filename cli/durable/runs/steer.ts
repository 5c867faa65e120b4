// The subcommands that change a run. Each returns the exit code.
import { badOption, CommandError, EXIT } from '../../kit/command-error.ts'
import { readTexts, readValue } from '../../kit/input/read-input.ts'
import { readKey } from '../../kit/input/read-key.ts'
import { type MeshCommandOptions, withMesh } from '../../kit/mesh/with-mesh.ts'
import { visible } from '../../kit/output/text.ts'
import { refusalIn, type RetryFlags } from '../../../durable/workflow/format/retry-types.ts'
import { STEERED } from '../messages.ts'
import { showKey } from '../show-stored.ts'
import { askRetry } from './ask-retry.ts'
import { isUnstarted, requireWorkflow, steerRun } from './ask-runs.ts'
import type { RunsOptions } from './declare.ts'
import { steerMany } from './steer-many.ts'

const KEPT_FOR_START = 'has not been started: the signal is kept for a run that starts with this key'

export async function signal(
  workflow: string,
  key: string,
  name: string,
  json: string | undefined,
  options: RunsOptions['signal'],
): Promise<number> {
  const [text] = await readTexts(json === undefined ? [] : [json])
  return await steer(
    'signal',
    workflow,
    key,
    options,
    name,
    text === undefined ? undefined : readValue(text, 'the value'),
  )
}

export async function cancel(
  workflow: string,
  key: string | undefined,
  options: RunsOptions['cancel'],
): Promise<number> {
  if (key === undefined) return await steerMany('cancel', workflow, options)
  refuseFilter(options)
  if (options.dryRun === true) throw badOption('--dry-run counts many runs: leave it out, or the key')
  return await steer('cancel', workflow, key, options)
}

export async function retry(workflow: string, key: string | undefined, options: RunsOptions['retry']): Promise<number> {
  if (key === undefined) return await steerMany('retry', workflow, options)
  refuseFilter(options)
  return await steer(options.fromStart === true ? 'restart' : 'retry', workflow, key, options)
}

export async function kill(workflow: string, key: string, options: RunsOptions['kill']): Promise<number> {
  return await steer('kill', workflow, key, options)
}

function refuseFilter({ status, prefix }: RunsOptions['cancel']): void {
  if ((status ?? prefix) !== undefined)
    throw badOption('--status and --prefix are for many runs: leave them out, or the key')
}

async function steer(
  act: keyof typeof STEERED,
  workflow: string,
  given: string,
  options: MeshCommandOptions & RetryFlags,
  ...args: unknown[]
): Promise<number> {
  const key = readKey(given, 'the key')
  const name = `${visible(workflow)} ${showKey(key)}`
  return await withMesh(options, async (meshView, output) => {
    await requireWorkflow(meshView, workflow)
    const isEarly = act === 'signal' && (await isUnstarted(meshView, workflow, key))
    const answer =
      act === 'retry'
        ? await askRetry(meshView, workflow, key, options)
        : ((await steerRun(meshView, act, { workflow, key }, ...args)) ?? true)
    const refusal = refusalIn(answer)
    if (refusal !== null)
      throw new CommandError('RUN_UNCHANGED', EXIT.failed, `${name} was left as it is, because ${visible(refusal)}`)
    const warning = typeof answer === 'object' ? `it ${answer.warning}` : undefined
    if (output.json)
      await output.document({
        workflow,
        key,
        act,
        ...(options.dryRun && { dryRun: true }),
        ...(isEarly && { isEarly }),
        ...(warning !== undefined && { warning }),
      })
    else if (options.dryRun === true) await output.line(`${name} would be retried`)
    else await output.line(`${name} ${isEarly ? KEPT_FOR_START : STEERED[act]}`)
    if (!output.json && warning !== undefined) output.note(`warning: ${visible(warning)}`)
  })
}
