// Turns the model's deployments into what a page shows. Control characters are escaped here.
import { refOf } from '../kit/routes/ref-of.ts'
import type { MeshModel } from '../kit/model/mesh-model.ts'
import { showName, visible } from '../kit/output/text.ts'
import { shortVersion } from '../../features/code/format/manifest.ts'
import { type DeploymentRow, showState } from '../../deploy/status/deployment-rows.ts'
import { deploymentNotes, problemsOf } from './deployment-notes.ts'
import { DEPLOYMENTS_POLL, deploymentTone } from './deployment-reader.ts'
import type { DeploymentCard, DeploymentOnHost, DeployUpdate } from './messages.ts'

export function deploymentCards(model: MeshModel): DeployUpdate {
  const polled = model.polled(DEPLOYMENTS_POLL)
  if (polled === undefined) return { deployments: null }
  const byName = Map.groupBy(polled.rows, ({ name }) => name)
  const cards = Array.from(byName, ([name, rows]) => cardOf(name, rows))
  const gaps = polled.silent.map(({ host, why }) => `${showName(host)} has not listed its deployments: ${why}`)
  return { deployments: { cards, gaps } }
}

function cardOf(name: string, rows: readonly DeploymentRow[]): DeploymentCard {
  return {
    name: visible(name),
    notes: deploymentNotes(rows[0]!).map(({ text, tone }) => ({ text: visible(text), tone })),
    current: rows.filter((row) => row.state === 'running' && !row.behind && deploymentTone(row) !== 'bad').length,
    total: rows.filter(({ state }) => state !== 'spare').length,
    hosts: rows.map(onHost),
  }
}

function onHost(row: DeploymentRow): DeploymentOnHost {
  const { host, version, previous, actor, at, by, restarts } = row
  const lines = problemsOf(row).flatMap((problem) => problem.split('\n'))
  return {
    host: refOf(host),
    state: showState(row),
    tone: deploymentTone(row),
    version: version && shortVersion(version),
    previous: previous && shortVersion(previous),
    actor,
    at,
    by: by && visible(by),
    restarts,
    problem: lines.length === 0 ? null : lines.map(visible).join('\n'),
  }
}
