import { shortVersion } from '../../features/code/format/manifest.ts'
import { type DeploymentRow, showState } from '../../features/deploy/deployment-rows.ts'
import { deploymentTone } from '../model/deployment-reader.ts'
import type { MeshModel } from '../model/mesh-model.ts'
import { showName, showTime, visible } from '../output/text.ts'
import { type GridColumn, type GridRow, numeric } from './grid.ts'
import { span } from './line.ts'

export function deploymentList({ deployments }: MeshModel, filter: string): GridRow<DeploymentRow>[] {
  const wanted = filter.normalize().toLowerCase()
  return (deployments?.rows ?? [])
    .filter((row) =>
      [row.name, row.host.name, showState(row), row.version ?? '', ...row.groups].some((text) =>
        text.normalize().toLowerCase().includes(wanted),
      ),
    )
    .map((row) => ({ key: `${row.host.id} ${row.name}`, value: row }))
}

export const DEPLOYMENT_COLUMNS: readonly GridColumn<DeploymentRow>[] = [
  { title: 'DEPLOYMENT', width: 14, rank: 0, cell: ({ name }) => visible(name) },
  { title: 'HOST', width: 12, rank: 2, cell: ({ host }) => showName(host) },
  { title: 'STATE', width: 18, rank: 1, cell: (row) => span(showState(row), deploymentTone(row)) },
  { title: 'VERSION', width: 12, rank: 3, cell: ({ version }) => shortVersion(version ?? '-') },
  numeric('RESTARTS', { width: 8, rank: 5 }, ({ restarts }) => span(String(restarts), restarts > 0 ? 'bad' : 'plain')),
  { title: 'LAST ERROR', width: 10, wide: true, rank: 4, cell: ({ problem }) => visible(oneLine(problem ?? '')) },
]

/** What does not fit a row. */
export function deploymentText({ name, host, at, by, previous, problem }: DeploymentRow, now: number): string {
  const deployed = at === null ? '' : `, deployed by ${by} at ${showTime(at, now).slice(0, -4)}`
  const before = previous === null ? '' : `, after version ${shortVersion(previous)}`
  return visible(`${name} on ${host.name}${deployed}${before}${problem === null ? '' : `: ${oneLine(problem)}`}`)
}

export function whyNoDeployments({ deployments }: MeshModel): string {
  if (deployments === undefined) return "no host accepts code: see 'greenroom up --allow-code'"
  const [silent] = deployments.silent
  return silent === undefined ? 'nothing is deployed' : `${showName(silent.host)} does not say: ${oneLine(silent.why)}`
}

function oneLine(text: string): string {
  return text.replaceAll(/\s*\n\s*/g, ' ')
}
