import { ActorDied, type ActorRef, cancelScope } from '../../../index.ts'
import type { MemberSnapshot } from '../../../observe.ts'
import type { StuckReport } from '../../../features/debug/protocol.ts'
import type { AgentClient } from '../../../features/debug/viewer/agent-client.ts'
import { PromptQueue } from '../../../features/debug/viewer/prompt-queue.ts'
import { Prompt } from '../../../features/debug/viewer/prompt.ts'
import { nameOf, placeOf, Renderer } from '../../../features/debug/viewer/render.ts'
import { CommandError, EXIT } from '../../kit/command-error.ts'
import { readStuckRoot } from './stuck-root.ts'
import { withAgent } from './with-agent.ts'
import { type MeshView, openMeshView } from '../../kit/mesh/mesh-view.ts'
import { withMesh, withMeshName } from '../../kit/mesh/with-mesh.ts'
import type { Output } from '../../kit/output/output.ts'
import { showRef } from '../../kit/output/text.ts'
import type { DebugOptions } from './declare.ts'

/** Milliseconds between the pings that make an idle actor run some JavaScript, so that it can be interrupted. */
const WAKE_MS = 250

/** Opens the debugger's prompt for an actor, or prints where it is stuck. Returns the exit code. */
export async function debug(given: string, options: DebugOptions['debug']): Promise<number> {
  const { stuck = false, json = false } = options
  if (!stuck && (json || !process.stdin.isTTY || !process.stdout.isTTY))
    throw new CommandError(
      'NO_TERMINAL',
      EXIT.usage,
      "the prompt needs a terminal and prints no JSON: use 'ssh -t', or --stuck to print the stack",
    )
  if (stuck)
    return await withMeshName(options, async (mesh, output) => {
      const report = (await readStuckRoot(mesh, given)) ?? (await readStuckMember(mesh, given))
      await printStack(report, output)
    })
  return await withMesh(options, async (meshView, output) => {
    const member = meshView.member(given)
    await withAgent(meshView, member, 'prompt', async (agent) => await runPrompt(agent, member, output))
  })
}

async function runPrompt(agent: AgentClient, member: MemberSnapshot, output: Output): Promise<void> {
  if (!(await agent.call('mayPause')))
    output.note(
      `${showRef(member)} is a root and cannot dial this machine, so it stops only at errors and breakpoint()`,
    )
  await cancelScope(async (scope) => {
    const queue = new PromptQueue()
    const terminal = { input: process.stdin, output: process.stdout }
    const prompt = new Prompt(terminal, queue, { secondInterrupt: 'leaves the debugger', onQuit: () => scope.cancel() })
    try {
      for await (const stops of agent.stream('watch')) queue.update(agent, stops)
    } catch (error) {
      if (!(error instanceof ActorDied)) throw error
      throw new CommandError(
        'DEBUG_FAILED',
        EXIT.failed,
        `${showRef(member)} has ended, or cannot be reached any more: ${error.message}`,
      )
    } finally {
      prompt.close()
    }
  })
}

async function readStuckMember(mesh: string, given: string): Promise<ActorRef & StuckReport> {
  await using meshView = await openMeshView(mesh)
  const member = findMember(meshView, given)
  const portal = meshView.portal(member)
  return await withAgent(meshView, member, 'stuck', async (agent) => {
    const waking = setInterval(() => void portal.ping().catch(() => {}), WAKE_MS)
    return { ...member, ...(await agent.call('stuck').finally(() => clearInterval(waking))) }
  })
}

function findMember(meshView: MeshView, given: string): MemberSnapshot {
  try {
    return meshView.member(given)
  } catch (error) {
    if (error instanceof CommandError && error.code === 'NO_SUCH_ACTOR')
      error.message += '. The mesh drops a spinning root: for one, run this command on its machine, as its user'
    throw error
  }
}

async function printStack({ frames, ...member }: ActorRef & StuckReport, output: Output): Promise<void> {
  if (output.json) {
    const stack = frames.map(({ name, file, line, locals }) => ({
      name,
      file,
      line,
      locals: Object.fromEntries(locals),
    }))
    return await output.document({ name: member.name, id: member.id, frames: stack })
  }
  if (frames.length === 0)
    return await output.line(
      `${showRef(member)} is not running your code now; 'greenroom tree' shows what it waits for`,
    )
  const render = new Renderer(process.stdout.isTTY && process.stdout.hasColors())
  await output.line(`${showRef(member)} is running:`)
  for (const frame of frames) {
    const title = render.paint('bold', `${nameOf(frame)}  ${placeOf(frame)}`)
    await output.line(['', title, ...render.source(frame, frame.line), ...render.locals(frame)].join('\n'))
  }
}
