import { existsSync } from 'node:fs'
import { readMesh } from '../../../discovery/admission/mesh-files.ts'
import { secretHere } from '../../../discovery/admission/stored-mesh.ts'
import { meshPaths } from '../../../discovery/admission/mesh-paths.ts'
import { operatorName } from '../../../node/actor/operator-name.ts'
import type { ActorRef } from '../../../node/errors/errors.ts'
import { HistoryWriter } from '../../../node/history/history-writer.ts'
import { MeshSecrets } from '../../../node/network/security/mesh-secrets.ts'
import { currentScope } from '../../../node/scopes/cancel-scope.ts'
import { isRunning } from '../../../node/system/platform.ts'
import { libraryFolders } from '../../../features/debug/actor/start-agent.ts'
import { readStack } from '../../../features/debug/agent/captures.ts'
import { startDebugNode } from '../../../features/debug/debug-node.ts'
import type { StuckReport } from '../../../features/debug/protocol.ts'
import { historyIn } from '../../../features/history/store/history-files.ts'
import { prepareChildEntry } from '../../../nursery/process/child-entry.ts'
import { CommandError, EXIT } from '../../kit/command-error.ts'
import { findOne } from '../../kit/mesh/find-one.ts'
import { showRef } from '../../kit/output/text.ts'
import { withSignalledInspector } from './signalled-inspector.ts'
import { answersPing } from './with-agent.ts'

/**
 * Reads the stack of a root of this user and machine that does not answer. Returns undefined for any other actor. The
 * mesh soon drops such a root, so it is found by its rendezvous entry.
 *
 * @throws CommandError `DEBUG_FAILED` if it cannot be interrupted
 */
export async function readStuckRoot(mesh: string, given: string): Promise<(ActorRef & StuckReport) | undefined> {
  if ((await secretHere(mesh)) === undefined) return undefined
  const { ledger, roots: entries } = await readMesh(mesh)
  const root = findIfAny(
    entries.map((entry) => ({ ...entry, id: entry.peerId, addresses: entry.addrs })),
    given,
  )
  if (root === undefined) return undefined
  const { name, id, pid, startedAt } = root
  await using node = await startDebugNode(operatorName(), { secret: new MeshSecrets(ledger.secrets), listen: [] })
  const answers = await answersPing(node.rpc.portal(root))
  currentScope().throwIfCancelled()
  if (answers || !isRunning(pid, startedAt)) return undefined
  await prepareChildEntry()
  const report = await withSignalledInspector(pid, async (inspector) => {
    recordAttach(mesh, node.target(), root)
    return await readStack(inspector, name, { hidden: libraryFolders() })
  }).catch((error: Error) => {
    throw new CommandError(
      'DEBUG_FAILED',
      EXIT.failed,
      `${showRef(root)}, process ${pid}, does not answer and cannot be interrupted: ${error.message}. Start it with 'node --inspect', or move the work to a child actor`,
    )
  })
  return { name, id, ...report }
}

function findIfAny<Root extends ActorRef>(roots: readonly Root[], given: string): Root | undefined {
  try {
    return findOne(roots, given)
  } catch (error) {
    if ((error as CommandError).code === 'NO_SUCH_ACTOR') return undefined
    throw error
  }
}

/** The root cannot record the act, so the command writes to the machine's history, if it has one. */
function recordAttach(mesh: string, by: ActorRef, subject: ActorRef): void {
  const { runtime, kept } = meshPaths(mesh)
  const directory = [runtime, kept].map(historyIn).find(existsSync)
  if (directory === undefined) return
  const writer = new HistoryWriter(directory, by, currentScope())
  writer.record({ type: 'act', act: 'debug', what: 'stuck', by, subject, data: { observer: true } })
}
