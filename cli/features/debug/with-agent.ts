import { openMesh } from '../../../discovery/admission/mesh-files.ts'
import { failAfter, moveOnAfter, type Portal } from '../../../index.ts'
import type { MemberSnapshot } from '../../../observe.ts'
import { NoRoute } from '../../../node/network/connections/dial-refusal.ts'
import { MeshSecrets } from '../../../node/network/security/mesh-secrets.ts'
import { startDebugNode } from '../../../features/debug/debug-node.ts'
import { AGENT_START_MS } from '../../../features/debug/limits.ts'
import type { DebugRequest, Purpose } from '../../../features/debug/protocol.ts'
import { proveSameUser } from '../../../features/debug/same-user.ts'
import { AgentClient, unwrapped } from '../../../features/debug/viewer/agent-client.ts'
import type { Target } from '../../../rpc/caller/target.ts'
import { ask } from '../../../rpc/functions/define-builtin.ts'
import { DEBUG, DEBUG_CHILD } from '../../../features/debug/builtins.ts'
import { waitAtMost } from '../../../node/async/wait-at-most.ts'
import { CommandError, EXIT } from '../../kit/command-error.ts'
import type { MeshView } from '../../kit/mesh/mesh-view.ts'

/** Milliseconds of silence after which an actor counts as stuck, and is reached through its parent. @limit Internal */
const STUCK_AFTER_MS = 3_000
/** Milliseconds that a remote root's agent has to dial this machine. @limit Internal */
const DIAL_VIEWER_MS = 5_000

/** Runs a function with a debug session of an actor. */
export async function withAgent<T>(
  meshView: MeshView,
  member: MemberSnapshot,
  purpose: Purpose,
  body: (agent: AgentClient) => Promise<T>,
): Promise<T> {
  const target = await failAfter(AGENT_START_MS, async () => await requestAgent(meshView, member, purpose))
  await using agent = new AgentClient(meshView.observer.portal({ ...member, ...target }))
  const mayPause = await agent.call('mayPause')
  if (mayPause || purpose === 'stuck' || purpose === 'profile') return await body(agent)
  // A root relays for its own agent, which ends with a pause. So the agent dials this machine instead.
  const { ledger, rendezvous } = await openMesh(meshView.mesh)
  await rendezvous.close()
  await using node = await startDebugNode('viewer', {
    secret: new MeshSecrets(ledger.secrets),
    listen: ['/ip4/0.0.0.0/tcp/0'],
  })
  const dialled = await moveOnAfter(DIAL_VIEWER_MS, () => agent.call('dialBack', node.target())).catch(() => undefined)
  if (dialled?.cancelled !== false) return await body(agent)
  await using direct = new AgentClient(node.rpc.portal({ ...target, addresses: [] }))
  return await body(direct)
}

export async function answersPing(portal: Portal, replyMs = 0, failures: Error[] = []): Promise<boolean> {
  const roundTrip = portal.ping().catch((error: Error) => void failures.push(error))
  return (await waitAtMost(Math.max(STUCK_AFTER_MS, replyMs), roundTrip)) !== undefined
}

async function requestAgent(meshView: MeshView, member: MemberSnapshot, purpose: Purpose): Promise<Target> {
  const { self } = meshView.observer
  const request: DebugRequest = { purpose, as: self.name, proof: await proveSameUser(meshView.mesh, self.id) }
  const parent = meshView.members().find(({ id }) => id === member.parent)
  const failures: Error[] = []
  const answers = (actor: MemberSnapshot): Promise<boolean> =>
    answersPing(meshView.portal(actor), meshView.replyMs, failures)
  const askActor = async (): Promise<Target> => await ask(meshView.portal(member), DEBUG, request)
  // A hosting root with open grants cannot check the grants that its actor requires. An actor that answers can.
  const askIfRefused = async (remote: unknown): Promise<Target> => {
    if ((unwrapped(remote) as { code?: unknown }).code !== 'DEBUG_REFUSED' || !(await answers(member))) throw remote
    return await askActor()
  }
  try {
    const isStuck = (purpose === 'stuck' && parent !== undefined) || !(await answers(member))
    if (!isStuck) return await askActor()
    if (parent !== undefined && (await answers(parent)))
      return await ask(meshView.portal(parent), DEBUG_CHILD, request, member.id).catch(askIfRefused)
  } catch (remote) {
    throw unwrapped(remote)
  }
  const noRoute = failures.find(({ cause }) => cause instanceof NoRoute)
  if (noRoute !== undefined) throw noRoute
  throw new CommandError(
    'DEBUG_FAILED',
    EXIT.failed,
    parent === undefined
      ? `${member.name} does not answer, and a root has no parent to interrupt it: run 'greenroom debug --stuck' with its name on its machine, as its user`
      : `${member.name} is reached through its parent ${parent.name}, which does not answer: debug the parent first`,
  )
}
