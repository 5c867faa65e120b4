// Turns the model's deployments into what a page shows. Control characters are escaped here.
import { refOf } from '../../../cli/dashboard/ref-of.ts'
import type { MeshModel } from '../../../cli/model/mesh-model.ts'
import { showName, visible } from '../../../cli/output/text.ts'
import { shortVersion } from '../../code/format/manifest.ts'
import { type DeploymentRow, showState } from '../deployment-rows.ts'
import { DEPLOYMENTS_POLL, deploymentTone } from './deployment-reader.ts'
import type { DeploymentOnHost, DeployUpdate } from './messages.ts'

export function deploymentCards(model: MeshModel): DeployUpdate {
  const polled = model.polled(DEPLOYMENTS_POLL)
  if (polled === undefined) return { deployments: null }
  const byName = Map.groupBy(polled.rows, ({ name }) => name)
  const cards = Array.from(byName, ([name, hosts]) => ({ name: visible(name), hosts: hosts.map(onHost) }))
  const gaps = polled.silent.map(({ host, why }) => `${showName(host)} has not listed its deployments: ${why}`)
  return { deployments: { cards, gaps } }
}

function onHost(row: DeploymentRow): DeploymentOnHost {
  const { host, version, previous, actor, at, by, restarts, problem } = row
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
    problem: problem && problem.split('\n').map(visible).join('\n'),
  }
}
