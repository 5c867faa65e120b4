import { deployView } from '../deploy/view.ts'
import { hostingView } from '../features/hosting/view.ts'
import { liveView } from '../features/live/view.ts'
import { entityView } from '../durable/view.ts'
import type { MeshPoll } from '../kit/model/mesh-poll.ts'
import type { DashboardRoute, FeatureView, WatchTab } from '../kit/views/feature-view.ts'

/** Every feature that adds to `watch`, the dashboard or `doctor`, in the order in which its parts are shown. */
export const FEATURE_VIEWS: readonly FeatureView[] = [hostingView, deployView, entityView, liveView]

export const FEATURE_POLLS: readonly MeshPoll<unknown>[] = FEATURE_VIEWS.flatMap(({ poll }) => poll ?? [])

export const FEATURE_ROUTES: readonly DashboardRoute[] = FEATURE_VIEWS.flatMap(({ routes }) => routes ?? [])

export const FEATURE_TABS: readonly WatchTab[] = FEATURE_VIEWS.flatMap(({ watch }) => watch?.tab ?? [])
