// What erasing a run needs beyond deleting its row. It works on the store alone, so the command can do it without a replica.
import { Cancelled } from '../../../node/errors/errors.ts'
import { wallTime } from '../../../node/scopes/clock.ts'
import { decode } from '../../../rpc/codec/codec.ts'
import { treePrefix } from '../../kind/run-names.ts'
import { pathOf, SEND_PREFIX, splitPath, toBytes } from '../../store/format.ts'
import type { TextRange } from '../../store/store-queries.ts'
import type { StoredRow, StoredTimer } from '../../store/store.ts'
import { packCall } from '../../store/stored-call.ts'
import { prefixRange } from '../../store/text-order.ts'
import { newId } from '../../transaction/invocation.ts'
import { encodeValue } from '../format/journal.ts'
import type { ArgumentsOf, MessageName } from '../format/messages.ts'
import { isOpen, isRunRow, type Run, slotOf } from '../format/run.ts'

/** The paths of a run's descendants, for each of their workflows that it knows. */
export function descendantsOf({ path, state }: StoredRow): TextRange[] {
  if (!isRunRow(state)) return []
  const run = decode(state) as Run
  const { kind, key } = splitPath(path)
  return run.workflows.map((workflow) => prefixRange(pathOf(workflow, treePrefix(kind, key))))
}

/**
 * The sends that commit with the deletion, so that no slot leaks and no parent waits for ever.
 *
 * @param tellsParent false if the parent is erased too
 */
export function sendsAtDeletion({ path, state }: StoredRow, tellsParent: boolean): StoredTimer[] {
  if (!isRunRow(state)) return []
  const run = decode(state) as Run
  const { parent, tenant } = run
  const slot = slotOf(run)
  const sends = slot === undefined ? [] : [send(splitPath(path).kind, tenant!, '$release', slot)]
  if (parent === undefined || !tellsParent || !isOpen(run)) return sends
  const outcome = encodeValue({ error: new Cancelled('an erase', 'the run was erased') }, 'a cancel')
  return [...sends, send(parent.workflow, parent.key, '$childEnded', parent, 'cancelled', outcome, [])]
}

function send<Name extends MessageName>(
  workflow: string,
  key: string,
  name: Name,
  ...args: ArgumentsOf<Name>
): StoredTimer {
  const id = newId()
  const body = toBytes(packCall({ name, args, version: 0 }))
  return {
    path: pathOf(workflow, key),
    name: SEND_PREFIX + id,
    id,
    due: Math.floor(wallTime()),
    attempts: 0,
    error: '',
    body,
  }
}
