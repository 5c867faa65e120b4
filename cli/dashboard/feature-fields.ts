import type { DashboardFields } from '../kit/views/feature-view.ts'
import { FEATURE_VIEWS } from '../feature-views/features.ts'

/** Collects the fields that the features add to one message. */
export function featureFields(read: (fields: DashboardFields) => object | undefined): object {
  const all = {}
  for (const { dashboard } of FEATURE_VIEWS) if (dashboard !== undefined) Object.assign(all, read(dashboard))
  return all
}
