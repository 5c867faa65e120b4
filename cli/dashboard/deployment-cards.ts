// Turns the model's deployments into what a page shows. Control characters are escaped here.
import { shortVersion } from '../../features/code/format/manifest.ts'
import { type DeploymentRow, showState } from '../../features/deploy/deployment-rows.ts'
import { type DeploymentsView, deploymentTone } from '../model/deployment-reader.ts'
import { showName, visible } from '../output/text.ts'
import { refOf } from './actor-rows.ts'
import type { Deployments, DeploymentOnHost } from './messages.ts'

export function deploymentCards({ rows, silent }: DeploymentsView): Deployments {
  return {
    cards: Array.from(
      Map.groupBy(rows, ({ name }) => name),
      ([name, hosts]) => ({ name: visible(name), hosts: hosts.map(onHost) }),
    ),
    gaps: silent.map(({ host, why }) => `${showName(host)} has not listed its deployments: ${why}`),
  }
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
