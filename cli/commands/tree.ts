import type { ActorRef } from '../../index.ts'
import { type ActorTree, describeTree, showTree } from '../../observe.ts'
import { askAll, unanswered } from '../../nursery/inspect/ask-all.ts'
import { EXIT } from '../kit/command-error.ts'
import { findEach } from '../kit/mesh/find-one.ts'
import { byId, instanceHost } from '../kit/mesh/instance-host.ts'
import { type MeshCommandOptions, withMesh } from '../kit/mesh/with-mesh.ts'
import type { MeshView } from '../kit/mesh/mesh-view.ts'
import { showName, showRef, visible } from '../kit/output/text.ts'

/** The supervision trees of a mesh. `tree --json` prints them, and adds `deployedOn` to each. */
interface TreeReport {
  readonly trees: readonly ActorTree[]
  /** Roots that did not answer. */
  readonly silent: readonly { readonly name: string; readonly id: string; readonly why: string }[]
}

/** Prints supervision trees with their waits and restarts. Returns the exit code. */
export async function tree(given: string | undefined, options: MeshCommandOptions): Promise<number> {
  return await withMesh(options, async (meshView, output) => {
    const timeoutMs = options.timeout ?? meshView.replyMs
    const report =
      given === undefined ? await readTrees(meshView, timeoutMs) : await readNamed(meshView, given, timeoutMs)
    const members = byId(meshView.members())
    const trees = report.trees.map((one) => ({
      ...one,
      deployedOn: instanceHost(members.get(one.id)?.root ?? '', members),
    }))
    if (output.json) await output.document({ ...report, trees })
    else {
      for (const one of trees) for (const line of drawTree(one, one.deployedOn)) await output.line(line)
      for (const { name, id, why } of report.silent)
        await output.line(`${showRef({ name, id })} SILENT: ${visible(why)}`)
    }
    return report.silent.length === 0 ? EXIT.done : EXIT.failed
  })
}

function drawTree(tree: ActorTree, deployedOn: ActorRef | null): string[] {
  const [top = '', ...below] = showTree(tree).split('\n').map(visible)
  return [deployedOn === null ? top : `${top}, deployed on ${showName(deployedOn)}`, ...below]
}

async function readTrees({ observer }: MeshView, timeoutMs: number): Promise<TreeReport> {
  const { trees, silent } = await observer.trees({ timeoutMs })
  return { trees, silent: silent.map(({ actor: { name, id }, why }) => ({ name, id, why })) }
}

async function readNamed(meshView: MeshView, given: string, timeoutMs: number): Promise<TreeReport> {
  const answers = await askAll(
    findEach(meshView.members(), [given], true),
    async (member) => await describeTree(meshView.portal(member), { timeoutMs: timeoutMs * SHARE_BELOW }),
    timeoutMs,
  )
  return {
    trees: answers.flatMap(({ value }) => value ?? []),
    silent: unanswered(answers).map(({ actor: { name, id }, silent }) => ({ name, id, why: silent })),
  }
}

/** The fraction of the timeout that descendants get, which leaves the actor time to report the silent ones. */
const SHARE_BELOW = 0.9
