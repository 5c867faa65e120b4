import type { FeatureView } from '../../../cli/views/feature-view.ts'
import { entityLines } from './entity-lines.ts'
import { entityReading, isEntityService } from './entity-reading.ts'

export const entityView: FeatureView = {
  ownsPattern: isEntityService,
  watch: { section: { title: 'entities', lines: entityLines } },
  dashboard: { reading: entityReading },
}
