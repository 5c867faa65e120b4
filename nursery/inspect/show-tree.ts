import { showCalled } from '../../node/actor/show-key.ts'
import { InvalidArgument } from '../../node/errors/errors.ts'
import type { ActorTree, ChildTree, EndedChild, NurseryTree } from '../events/actor-tree.ts'
import { readLiveStats, showLiveStats } from '../../telemetry/live-stats.ts'
import { showGiven } from '../../node/input/read-options.ts'

/** A line of the tree, with its children. */
interface Branch {
  readonly text: string
  readonly below: readonly Branch[]
}

/**
 * Formats the result of `describeTree` as text: one line per actor, wait, call and task, each with its age.
 *
 * @throws InvalidArgument if `tree` is not a result of `describeTree`
 * @example
 * ```ts
 * process.stderr.write(`${showTree(await describeTree())}\n`)
 * ```
 */
export function showTree(tree: ActorTree): string {
  if (typeof tree !== 'object' || tree === null || !Array.isArray(tree.nurseries))
    throw new InvalidArgument(`showTree takes the result of describeTree(), got ${showGiven(tree)}`)
  const root = `${oneLine(tree.name)} (${showId(tree.id)}, process ${tree.pid}, up for ${age(tree, tree.since)})`
  return lines({ text: root + showCancel(tree.cancelled), below: actorBranches(tree) }).join('\n')
}

function actorBranches(tree: ActorTree): Branch[] {
  const { waits, serves, nurseries, leftOut } = tree
  return [
    ...readLiveStats(tree).map((stats) => leaf(oneLine(showLiveStats(stats).join(': ')))),
    ...waits.map(({ what, since }) => leaf(`is ${oneLine(what)} (${age(tree, since)})`)),
    ...serves.map(({ caller, since, ...call }) =>
      leaf(`runs ${oneLine(showCalled(call))} for ${oneLine(caller.name) || showId(caller.id)} (${age(tree, since)})`),
    ),
    ...joinPools(nurseries).map((nursery) => nurseryBranch(tree, nursery)),
    ...more(leftOut),
  ]
}

/** Joins the nurseries of each pool into its first one, since users know only the pool. */
function joinPools(nurseries: readonly NurseryTree[]): NurseryTree[] {
  return Array.from(Map.groupBy(nurseries, (nursery) => nursery.pool ?? nursery).values(), (parts) => ({
    ...parts[0]!,
    children: parts.flatMap(({ children }) => children),
    ended: parts.flatMap(({ ended }) => ended),
    leftOut: parts.reduce((sum, { leftOut }) => sum + leftOut, 0),
  }))
}

function nurseryBranch(tree: ActorTree, { pool, since, cancelled, children, ended, leftOut }: NurseryTree): Branch {
  return {
    text: `${pool === undefined ? 'nursery' : showPool(pool)} (open for ${age(tree, since)})${showCancel(cancelled)}`,
    below: [
      ...children.map((child) => childBranch(tree, child)),
      ...more(leftOut),
      ...ended.map((child) => endedBranch(tree, child)),
    ],
  }
}

/** The default name is `pool` too. */
function showPool(name: string): string {
  return name === 'pool' ? name : `pool ${oneLine(name)}`
}

function childBranch(tree: ActorTree, child: ChildTree): Branch {
  const { kind, name, outcome, since, actor, silent } = child
  const words = [
    outcome === 'running' ? undefined : outcome,
    showRestarts(tree, child),
    `since ${age(tree, since)}`,
    silent === undefined ? undefined : `SILENT: ${oneLine(silent)}`,
  ].filter((word) => word !== undefined)
  const text = `${kind} ${oneLine(name)}${showCarrier(child)}: ${words.join(', ')}${showCancel(actor?.cancelled)}`
  return { text, below: actor === undefined ? [] : actorBranches(actor) }
}

function endedBranch(tree: ActorTree, { kind, name, outcome, endedAt, why }: EndedChild): Branch {
  const words = outcome === 'done' ? 'was done' : outcome === 'failed' ? 'failed' : 'was cancelled'
  return leaf(
    `${kind} ${oneLine(name)} ${words} ${age(tree, endedAt)} ago${why === undefined ? '' : `: ${oneLine(why)}`}`,
  )
}

function showRestarts(tree: ActorTree, { restarts, lastRestart }: ChildTree): string | undefined {
  if (restarts === 0) return undefined
  const count = `${restarts} ${restarts === 1 ? 'restart' : 'restarts'}`
  if (lastRestart === undefined) return count
  return `${count}, the last one ${age(tree, lastRestart.at)} ago (${oneLine(lastRestart.why)})`
}

function showCarrier({ kind, id, pid, hostingRoot, startMethod }: ChildTree): string {
  if (kind === 'task') return ''
  const process = pid === undefined ? 'no process yet' : `process ${pid}`
  const carrier = { process, thread: `thread of ${process}`, warm: `warm, ${process}` }[startMethod ?? 'process']
  const where = hostingRoot === undefined ? '' : ` on ${oneLine(hostingRoot.name) || showId(hostingRoot.id)}`
  const words = [id === '' ? undefined : showId(id), carrier + where]
  return ` (${words.filter((word) => word !== undefined).join(', ')})`
}

function lines(branch: Branch): string[] {
  const { text, below } = branch
  return [
    text,
    ...below.flatMap((next, i) => {
      const last = i === below.length - 1
      return lines(next).map((line, j) => `${j === 0 ? (last ? '└─ ' : '├─ ') : last ? '   ' : '│  '}${line}`)
    }),
  ]
}

function leaf(text: string): Branch {
  return { text, below: [] }
}

function more(count: number): Branch[] {
  return count === 0 ? [] : [leaf(`… and ${count} more`)]
}

function showCancel(cancelled: string | undefined): string {
  return cancelled === undefined ? '' : `, CANCELLED by ${oneLine(cancelled)}`
}

function showId(id: string): string {
  return `…${id.slice(-8)}`
}

/** Replaces control characters, so that users' names and reasons cannot start a new line. */
function oneLine(text: string): string {
  return text.replaceAll(/[\p{Cc}\p{Zl}\p{Zp}]+/gu, ' ')
}

function age({ at }: ActorTree, since: number): string {
  const seconds = Math.max(0, at - since) / 1_000
  if (seconds < 60) return `${seconds.toFixed(1)} s`
  const minutes = Math.floor(seconds / 60)
  if (minutes < 60) return `${minutes} min ${Math.floor(seconds % 60)} s`
  return `${Math.floor(minutes / 60)} h ${minutes % 60} min`
}
