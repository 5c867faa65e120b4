import type { Confirmations } from '../../../discovery/admission/confirmations.ts'
import { readMesh } from '../../../discovery/admission/mesh-files.ts'
import { readAddressBook } from '../../../discovery/seeds/address-book.ts'
import { readJoinTarget } from '../../../discovery/admission/join-target.ts'
import { findSeeds } from '../../../features/joining/find-seeds.ts'
import { askAll } from '../../../nursery/inspect/ask-all.ts'
import { CommandError, EXIT } from '../command-error.ts'
import type { Output } from '../output/output.ts'
import { visible } from '../output/text.ts'
import { DIAL_MS, dialFailure } from './dial-failure.ts'

/** Maximum addresses that are dialled to find a running root. */
const MAX_PROBED_ADDRESSES = 64

/**
 * Says which roots have not confirmed a revocation, ban or rotation. A change to a mesh that is not running succeeds.
 *
 * @param subject the peer id of a root that is not expected to confirm
 * @throws CommandError `NOT_CONFIRMED` when a root is running and none has confirmed
 */
export async function checkConfirmed(
  mesh: string,
  { confirmed, unconfirmed }: Pick<Confirmations, 'confirmed' | 'unconfirmed'>,
  output: Output,
  subject?: string,
): Promise<void> {
  const names = unconfirmed.map(visible).join(', ')
  const stored = 'no root has confirmed this, so it is only stored on this machine'
  if (confirmed.length === 0 && unconfirmed.length > 0 && (await hasRunningRoot(mesh, subject))) {
    const message = `${stored}: ${names} did not answer or refused. 'greenroom doctor --mesh ${mesh}' looks for the cause`
    throw new CommandError('NOT_CONFIRMED', EXIT.unreachable, message, { mesh })
  }
  if (output.json) return
  if (confirmed.length === 0) output.note(`${stored}: no running root was found`)
  if (unconfirmed.length > 0) output.note(`not confirmed yet by ${names}, which may have ended or be cut off`)
}

/** A frozen root keeps its process and its open port. One that is cut off looks like one that has ended. */
async function hasRunningRoot(mesh: string, subject: string | undefined): Promise<boolean> {
  const { roots: entries, ledger, addresses: book } = await readMesh(mesh)
  const counts = ({ peerId }: { peerId: string }): boolean => peerId !== subject && ledger.banOf(peerId) === undefined
  if (entries.some((entry) => entry.pid !== process.pid && counts(entry))) return true
  const { hints, places } = await findSeeds(readJoinTarget(mesh))
  const remote = [...hints, ...(await readAddressBook(book))].filter(counts).flatMap(({ addrs }) => addrs)
  const probed = [...new Set([...places, ...remote])].slice(0, MAX_PROBED_ADDRESSES)
  const answers = await askAll(probed, async (address) => (await dialFailure(address)) === undefined, 2 * DIAL_MS)
  return answers.some(({ value }) => value === true)
}
