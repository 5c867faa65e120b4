import { deployPage } from '../../deploy/page/deployments.tsx'
import { hostingPage } from '../../features/hosting/page/stale-code.tsx'
import { livePage } from '../../features/live/page/live-figures.tsx'
import { entityPage } from '../../durable/page/entities.tsx'
import { runPage } from '../../durable/page/runs.tsx'
import type { FeaturePage } from '../../kit/page/feature-page.ts'

/** Every feature that adds to the page. The page runs in a browser, so it cannot use `cli/feature-views/features.ts`. */
export const FEATURE_PAGES: readonly FeaturePage[] = [hostingPage, deployPage, entityPage, runPage, livePage]
