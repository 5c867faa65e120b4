import { styleText } from 'node:util'
import type { Gap, LogLine, LogLevel, MemberSnapshot } from '../../observe.ts'
import { RECALLED_MS } from '../../features/observer/follow-mesh.ts'
import type { Condition } from '../../discovery/lookup/conditions.ts'
import { readHosts } from '../../deploy/rollout/hosts.ts'
import { escapeLogText } from '../../node/actor/safe-text.ts'
import { includesName } from '../../node/input/names.ts'
import { EXIT } from '../kit/command-error.ts'
import { chooseTargets, filterWhere, printTargets } from '../kit/mesh/choose-actors.ts'
import { findEach, splitNames } from '../kit/mesh/find-one.ts'
import { type DeployedOutput, logIdsOf, logsWhere } from '../kit/mesh/logs-where.ts'
import { withMesh } from '../kit/mesh/with-mesh.ts'
import type { MeshView } from '../kit/mesh/mesh-view.ts'
import type { Output } from '../kit/output/output.ts'
import { showGap } from '../kit/output/show-event.ts'
import { showTime, visible, showRef } from '../kit/output/text.ts'
import { currentIo } from '../kit/io.ts'
import type { InspectOptions } from '../declare/inspect.ts'
import type { ControlOptions } from '../declare/control.ts'

const NO_LINES =
  "no log line matches; what an actor prints is kept if it is deployed, or started with stdio: 'log'. " +
  "The log of an actor that has ended is only in its root's output, such as the host's journal"

/** Default number of past lines. */
const RECENT_LINES = 100

/** The areas of the lines that a program itself writes. */
const PROGRAM_AREAS = new Set(['stdout', 'stderr', 'actor'])

/** Prints the logs of all actors, or of the given ones. Returns the exit code. */
export async function logs(given: readonly string[], options: InspectOptions['logs']): Promise<number> {
  return await withMesh(options, async (meshView, output) => {
    const lines = await openLogs(meshView, given, options, output)
    let isSilent = true
    let hasLines = false
    let isRefused = false
    for await (const line of lines) {
      isSilent = false
      if ('text' in line) hasLines = true
      else if (line.type === 'silent' && line.refused === true) isRefused = true
      if (output.json) await output.item(line)
      else if (options.raw !== true) await output.line(showItem(line))
      else if ('text' in line && PROGRAM_AREAS.has(line.area)) await output.line(showRaw(line))
      else output.note(showItem(line))
    }
    if (isSilent && !output.json) output.note(NO_LINES)
    return isRefused && !hasLines ? EXIT.failed : EXIT.done
  })
}

async function openLogs(
  meshView: MeshView,
  given: readonly string[],
  options: InspectOptions['logs'],
  output: Output,
): Promise<AsyncIterable<LogLine | Gap>> {
  const { level = 'trace', recent = RECENT_LINES, follow = false, timeout, where } = options
  const names = meshView.members().map(({ name }) => name)
  const areActors = where === undefined && given.every((one) => includesName(names, one))
  const deployed = areActors ? [] : await readDeployed(meshView)
  if (where !== undefined && !output.json) noteHostTags(meshView, where, deployed, output)
  const request = {
    level,
    recent,
    follow,
    timeoutMs: timeout ?? Math.max(RECALLED_MS, meshView.replyMs),
    ...(given.length === 0 ? {} : { actors: namesOf(meshView, given, deployed) }),
  }
  return where === undefined ? meshView.observer.logs(request) : logsWhere(meshView, request, where, deployed)
}

/** `deploy --on tag=web` chooses hosts, so a reader may expect the same condition to choose their deployments. */
function noteHostTags(
  meshView: MeshView,
  where: readonly Condition[],
  deployed: readonly DeployedOutput[],
  output: Output,
): void {
  const tags = where.filter(([field]) => field === 'tag')
  if (tags.length === 0) return
  const host = filterWhere(meshView.members(), tags).find(({ id }) => deployed.some((one) => one.host === id))
  if (host === undefined) return
  const cure = `for their logs, give a deployment's name or --where root=${visible(host.name)}`
  output.note(`deployments do not have the tags of their hosts: ${cure}`)
}

/** Sets the log level of all actors, or of the given ones and their descendants. Returns the exit code. */
export async function setLevel(
  level: LogLevel,
  given: readonly string[],
  options: ControlOptions['level'],
): Promise<number> {
  return await withMesh(options, async (meshView, output) => {
    const { where, dryRun = false } = options
    const members = meshView.members()
    const named = given.length === 0 ? members : findEach(members, given, where !== undefined)
    const targets = (): MemberSnapshot[] => chooseTargets(named, where ?? [], members, 'descendants')
    if (dryRun) return await printTargets(targets(), `and its descendants would log at level ${level}`, output)
    const ids = given.length === 0 && where === undefined ? undefined : new Set(targets().map(({ id }) => id))
    const outcomes = await meshView.observer.setLogLevel(level, {
      ...(options.for === undefined ? {} : { forMs: options.for }),
      ...(ids && { where: ({ id }) => ids.has(id) }),
    })
    const reports = outcomes.map(({ actor: { name, id }, why }) => ({ name, id, level, silent: why ?? null }))
    if (output.json) await output.document(reports)
    else
      for (const { name, id, silent } of reports)
        await output.line(
          silent === null
            ? `${showRef({ name, id })} and its descendants log at level ${level}`
            : `${showRef({ name, id })} did not answer: ${visible(silent)}`,
        )
    if (reports.length === 0) output.note('no level was set, because no such actor is visible')
    return reports.length > 0 && reports.every(({ silent }) => silent === null) ? EXIT.done : EXIT.failed
  })
}

/** Keeps names, so that they also match actors that start later. Resolves id suffixes to full ids. */
function namesOf(meshView: MeshView, given: readonly string[], deployed: readonly DeployedOutput[]): string[] {
  const names = [...meshView.members(), ...deployed].map(({ name }) => name)
  return splitNames(given, names).flatMap((one) => (includesName(names, one) ? one : logIdsOf(meshView.member(one))))
}

async function readDeployed(meshView: MeshView): Promise<DeployedOutput[]> {
  // The right to read logs does not include the list of deployments.
  const hosts = await readHosts(meshView, meshView.replyMs).catch(() => undefined)
  return (hosts?.answers ?? []).flatMap(({ host, deployments }) =>
    deployments.map(({ name }) => ({ name, host: host.id })),
  )
}

const COLOURS = { trace: 'gray', debug: 'cyan', info: 'green', warn: 'yellow', error: 'red' } as const

function showItem(item: LogLine | Gap): string {
  return 'text' in item ? showLine(item) : `${showTime(item.at)} ${showGap(item)}`
}

/** Only a terminal would act on control characters. */
function showRaw({ text }: LogLine): string {
  return currentIo().stdout.isTTY === true ? text.replaceAll(/[^\t\n]+/g, visible) : text
}

function showLine({ at, level, actor, area, text, call }: LogLine): string {
  const word = styleText(COLOURS[level], level.toUpperCase().padEnd(5), { stream: currentIo().stdout })
  const where = `${showRef(actor)} ${visible(area)}${call === undefined ? '' : ` [${visible(String(call.id))}]`}`
  return `${showTime(at)} ${word} ${where}: ${escapeLogText(text)}`
}
