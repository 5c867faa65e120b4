import { type FunctionDescription, type Invoked, RemoteActorError } from '../../index.ts'
import type { MemberSnapshot } from '../../observe.ts'
import { filterByName } from '../../node/input/names.ts'
import { unquote } from '../../node/input/unquote.ts'
import { NO_OPTIONS } from '../../rpc/caller/call-options.ts'
import { WITH_OPTIONS } from '../../rpc/caller/portal.ts'
import { readMeta } from '../../rpc/wire/call-meta.ts'
import { badOption, CommandError, EXIT } from '../kit/command-error.ts'
import { readTexts, readValue } from '../kit/input/read-input.ts'
import { readKey } from '../kit/input/read-key.ts'
import { type MeshCommandOptions, withMesh, within } from '../kit/mesh/with-mesh.ts'
import type { MeshView } from '../kit/mesh/mesh-view.ts'
import type { Output } from '../kit/output/output.ts'
import { printable } from '../kit/output/show-value.ts'
import { visible } from '../kit/output/text.ts'
import { toJson } from '../kit/output/value.ts'
import type { ControlOptions } from '../declare/control.ts'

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
  // Only the actor can tell whether the first argument is JSON or an entity's key.
  const [first, ...rest] = await readTexts(args)
  const values = rest.map((text, i) => readValue(text, `argument ${i + 2}`))
  const sent = options.meta === undefined ? NO_OPTIONS : { ...NO_OPTIONS, meta: readMeta(options.meta) }
  const look = async (meshView: MeshView, output: Output): Promise<void> => {
    const member = chooseCallee(meshView, actor, functionId)
    const portal = meshView.portal(member)[WITH_OPTIONS](sent)
    try {
      const known = await portal.describe()
      if (first !== undefined) {
        const text = args[0] === '-' ? first.replace(/\r?\n$/, '') : first
        values.unshift(
          takesKey(member, known, functionId) ? readKey(text, 'the key', /^["{]/) : readFirst(first, known, functionId),
        )
      }
      assertKind(known, functionId, kind)
      await print(await portal.invoke(functionId, values), output)
    } catch (error) {
      if (options.stack === true && error instanceof RemoteActorError && error.remoteStack !== '')
        output.note(error.remoteStack.split('\n').map(visible).join('\n'))
      throw error
    }
  }
  return await within(options.timeout, async () => await withMesh(options, look))
}

/** Any member of a kind of entities serves any key, so a name that several of them share is not ambiguous. */
function chooseCallee(meshView: MeshView, actor: string, functionId: string): MemberSnapshot {
  const [kind = '', name] = functionId.split('#')
  const named = filterByName(meshView.members(), unquote(actor), (one) => one.name).filter((one) => serves(one, kind))
  const member = named.find(({ status }) => status === 'up') ?? named[0] ?? meshView.member(actor)
  if (serves(member, kind) && name === '')
    throw badOption(
      `${kind}# names no function: put '${kind}#$read' or '${kind}#$watch' in single quotes, or the shell removes the name`,
    )
  return member
}

function serves({ groups }: MemberSnapshot, kind: string): boolean {
  return groups.includes(`entity:${kind}`)
}

/** Whether the first argument is an entity's key. Read as JSON, the key `1e3` would become the key `1000`. */
function takesKey(member: MemberSnapshot, known: readonly FunctionDescription[], functionId: string): boolean {
  const [kind = '', name] = functionId.split('#')
  if (name === '$list') return false
  // A member is not in its group while it starts or drains.
  return serves(member, kind) || known.some(({ id }) => id === `${kind}#$read` || id === `${kind}#$watch`)
}

/** Reads a first argument that is no key. It may have been meant as one, if the function's name is misspelt. */
function readFirst(text: string, known: readonly FunctionDescription[], functionId: string): unknown {
  try {
    return readValue(text, 'argument 1')
  } catch (error) {
    const isMisspelt = filterByName(known, functionId, ({ id }) => id).length === 0
    // The actor's refusal lists its functions.
    if (isMisspelt && known.some(({ id }) => id.endsWith('#$read') || id.endsWith('#$watch'))) return text
    throw error
  }
}

/** @throws CommandError `OTHER_KIND` if `call` is used on a stream, or `stream` on a plain function */
function assertKind(
  known: readonly FunctionDescription[],
  functionId: string,
  wanted: FunctionDescription['kind'],
): void {
  const kind = filterByName(known, functionId, ({ id }) => id)[0]?.kind ?? wanted
  if (kind === wanted) return
  const [what, subcommand] = kind === 'stream' ? ['a stream', 'stream'] : ['not a stream', 'call']
  throw new CommandError('OTHER_KIND', EXIT.usage, `${visible(functionId)} is ${what}: use 'greenroom ${subcommand}'`)
}
