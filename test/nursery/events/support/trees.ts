import { failAfter, type Portal } from '../../../../index.ts'
import { type ActorTree, type ChildTree, describeTree } from '../../../../observe.ts'
import { eventually } from '../../../support/eventually.ts'
import { described, goDeaf, pid } from '../../fixtures/described.ts'

export const modules = [described]

export const childOf = ({ nurseries }: ActorTree, name: string): ChildTree | undefined =>
  nurseries.flatMap(({ children }) => children).find((child) => child.name === name)

/** A tree that fulfils a condition, within a bound: calls and actors come up one after the other. */
export async function treeIn(what: string, condition: (tree: ActorTree) => boolean): Promise<ActorTree> {
  let tree = await describeTree()
  await eventually(
    what,
    async () => {
      tree = await describeTree()
      return condition(tree)
    },
    20_000,
  )
  return tree
}

/** Others can find the trapdoor before the stage knows that it is up. The stage starts its prompter only then. */
export function hasPrompter(tree: ActorTree): boolean {
  const stage = childOf(tree, 'stage')?.actor
  return stage !== undefined && childOf(stage, 'prompter') !== undefined
}

/** Blocks the event loop of an actor. It may answer one more call first, so this waits for a timeout. */
export async function deafen(actor: Portal): Promise<void> {
  await actor.run(goDeaf)
  const answers = async (): Promise<boolean> =>
    await failAfter(200, async () => await actor.run(pid)).then(
      () => true,
      () => false,
    )
  await eventually('it does not answer', async () => !(await answers()))
}
