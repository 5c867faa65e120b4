import { inspect } from 'node:util'
import { type FunctionDescription, type Invoked, type Portal, RemoteActorError } from '../../index.ts'
import { filterByName } from '../../node/input/names.ts'
import { CommandError, EXIT } from '../command-error.ts'
import { readArguments } from '../input/read-input.ts'
import { type MeshCommandOptions, withMesh, within } from '../mesh/with-mesh.ts'
import type { MeshView } from '../mesh/mesh-view.ts'
import type { Output } from '../output/output.ts'
import { visible } from '../output/text.ts'
import { toJson } from '../output/value.ts'
import { currentIo } from '../io.ts'
import type { ControlOptions } from '../declare/control.ts'

/** Nesting depth of values printed without `--json`. */
const SHOWN_DEPTH = 8

/** Calls an actor's function and prints the result. Returns the exit code. */
export async function call(
  actor: string,
  functionId: string,
  args: readonly string[],
  options: ControlOptions['call'],
): Promise<number> {
  return await invokeIn(actor, functionId, args, options, 'value', async (outcome, output) => {
    const value = outcome.kind === 'value' ? outcome.value : undefined
    if (output.json) await output.document(toJson(value))
    else if (value !== undefined) await output.line(printable(value, false))
  })
}

/** Calls an actor's `async function*` and prints one item per line. Stopping early cancels the remote task. */
export async function stream(
  actor: string,
  functionId: string,
  args: readonly string[],
  options: ControlOptions['stream'],
): Promise<number> {
  let left = options.first ?? Number.POSITIVE_INFINITY
  return await invokeIn(actor, functionId, args, { ...options, follow: true }, 'stream', async (outcome, output) => {
    if (outcome.kind === 'value') return
    for await (const item of outcome.items) {
      if (output.json) await output.item(toJson(item))
      else await output.line(printable(item, true))
      if (--left <= 0) break
    }
  })
}

async function invokeIn(
  actor: string,
  functionId: string,
  args: readonly string[],
  options: ControlOptions['call'] & MeshCommandOptions,
  kind: FunctionDescription['kind'],
  print: (outcome: Invoked, output: Output) => Promise<void>,
): Promise<number> {
  const values = await readArguments(args)
  const look = async (meshView: MeshView, output: Output): Promise<void> => {
    const portal = meshView.portal(meshView.member(actor))
    try {
      await assertKind(portal, functionId, kind)
      await print(await portal.invoke(functionId, values), output)
    } catch (error) {
      if (options.stack === true && error instanceof RemoteActorError && error.remoteStack !== '')
        output.note(error.remoteStack.split('\n').map(visible).join('\n'))
      throw error
    }
  }
  return await within(options.timeout, async () => await withMesh(options, look))
}

/** @throws CommandError `OTHER_KIND` if `call` is used on a stream, or `stream` on a plain function */
async function assertKind(portal: Portal, functionId: string, wanted: FunctionDescription['kind']): Promise<void> {
  const known = await portal.describe()
  const kind = filterByName(known, functionId, ({ id }) => id)[0]?.kind ?? wanted
  if (kind === wanted) return
  const [what, subcommand] = kind === 'stream' ? ['a stream', 'stream'] : ['not a stream', 'call']
  throw new CommandError('OTHER_KIND', EXIT.usage, `${visible(functionId)} is ${what}: use 'greenroom ${subcommand}'`)
}

/** Text goes into a pipe or file unchanged. Its own last line break is the one that ends the printed line. */
export function printable(value: unknown, onOneLine: boolean): string {
  if (typeof value !== 'string' || currentIo().stdout.isTTY) return showValue(value, onOneLine)
  return value.endsWith('\n') ? value.slice(0, -1) : value
}

/** Escapes a string for the terminal, and formats other values with `inspect`. */
export function showValue(value: unknown, onOneLine: boolean): string {
  if (typeof value === 'string') return onOneLine ? visible(value) : value.split('\n').map(visible).join('\n')
  const { stdout, env } = currentIo()
  return inspect(value, {
    depth: SHOWN_DEPTH,
    ...(stdout.isTTY ? {} : { maxStringLength: null, maxArrayLength: null }),
    colors: stdout.isTTY === true && env['NO_COLOR'] === undefined,
    breakLength: onOneLine ? Number.POSITIVE_INFINITY : 100,
    compact: onOneLine ? true : 3,
  })
}
