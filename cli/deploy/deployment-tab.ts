import type { MeshModel } from '../kit/model/mesh-model.ts'
import { showName, showTime, visible } from '../kit/output/text.ts'
import { type WatchTab, watchTab } from '../kit/views/feature-view.ts'
import { type GridColumn, type GridRow, numeric } from '../kit/views/grid.ts'
import { type Line, span } from '../kit/views/line.ts'
import { shortVersion } from '../../features/code/format/manifest.ts'
import { type DeploymentRow, showState } from '../../deploy/status/deployment-rows.ts'
import { deploymentNotes, problemsOf } from './deployment-notes.ts'
import { DEPLOYMENTS_POLL, deploymentTone } from './deployment-reader.ts'

const COLUMNS: readonly GridColumn<DeploymentRow>[] = [
  { title: 'DEPLOYMENT', width: 14, rank: 0, cell: ({ name }) => visible(name) },
  { title: 'HOST', width: 12, rank: 2, cell: ({ host }) => showName(host) },
  { title: 'STATE', width: 24, rank: 1, cell: (row) => span(showState(row), deploymentTone(row)) },
  { title: 'VERSION', width: 12, rank: 3, cell: ({ version }) => shortVersion(version ?? '-') },
  numeric('RESTARTS', { width: 8, rank: 5 }, ({ restarts }) => span(String(restarts), restarts > 0 ? 'bad' : 'plain')),
  { title: 'LAST ERROR', width: 10, wide: true, rank: 4, cell: (row) => visible(showProblems(row)) },
]

export const DEPLOYMENT_TAB: WatchTab = watchTab({
  name: 'deployments',
  columns: COLUMNS,
  rows: matchingRows,
  actorId: ({ actor }) => actor ?? undefined,
  fullText,
  notes,
  whyEmpty,
})

function matchingRows(model: MeshModel, filter: string): GridRow<DeploymentRow>[] {
  const wanted = filter.normalize().toLowerCase()
  return (model.polled(DEPLOYMENTS_POLL)?.rows ?? [])
    .filter((row) =>
      [row.name, row.host.name, showState(row), row.version ?? '', ...row.groups].some((text) =>
        text.normalize().toLowerCase().includes(wanted),
      ),
    )
    .map((row) => ({ key: `${row.host.id} ${row.name}`, value: row }))
}

/** What does not fit a row. */
function fullText(row: DeploymentRow, now: number): string {
  const { name, host, at, by, previous } = row
  const problems = showProblems(row)
  const deployed = at === null ? '' : `, deployed by ${by} at ${showTime(at, now).slice(0, -4)}`
  const before = previous === null ? '' : `, after version ${shortVersion(previous)}`
  return visible(`${name} on ${host.name}${deployed}${before}${problems && `: ${problems}`}`)
}

/** The latest rollout comes first, because the screen has room for only a few lines. */
function notes(rows: readonly DeploymentRow[]): Line[] {
  const oneOfEach = [...new Map(rows.map((row) => [row.name, row])).values()]
  return oneOfEach
    .toSorted((a, b) => (b.rollout?.at ?? 0) - (a.rollout?.at ?? 0))
    .flatMap((row) => deploymentNotes(row).map(({ text, tone }) => [span(visible(`  ${row.name}: ${text}`), tone)]))
}

function showProblems(row: DeploymentRow): string {
  return oneLine(problemsOf(row).join('; '))
}

function whyEmpty(model: MeshModel): string {
  const deployments = model.polled(DEPLOYMENTS_POLL)
  if (deployments === undefined) return "no host accepts code: see 'greenroom up --allow-code'"
  const [silent] = deployments.silent
  return silent === undefined ? 'nothing is deployed' : `${showName(silent.host)} does not say: ${oneLine(silent.why)}`
}

function oneLine(text: string): string {
  return text.replaceAll(/\s*\n\s*/g, ' ')
}
