import type { FeatureView } from '../kit/views/feature-view.ts'
import { checkDeployments } from './check-deployments.ts'
import { checkHost } from './check-host.ts'
import { deploymentCards } from './deployment-cards.ts'
import { DEPLOYMENTS_POLL } from './deployment-reader.ts'
import { DEPLOYMENT_TAB } from './deployment-tab.ts'

export const deployView: FeatureView = {
  poll: DEPLOYMENTS_POLL,
  watch: { tab: DEPLOYMENT_TAB },
  dashboard: { update: deploymentCards },
  doctor: { root: checkHost, mesh: checkDeployments },
}
