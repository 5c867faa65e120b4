import type { FeatureView } from '../kit/views/feature-view.ts'
import { checkStores } from './check-stores.ts'
import { describeEntities } from './describe-entities.ts'
import { entityLines } from './entity-lines.ts'
import { entityReading, isEntityService } from './entity-reading.ts'
import { ENTITY_ROUTES } from './routes.ts'
import { RUN_ROUTES } from './runs/routes.ts'
import { storeReport } from './store-report.ts'

export const entityView: FeatureView = {
  health: {
    label: 'nostore',
    meaning: 'it cannot use the store of its entities',
    applies: (vitals) => storeReport(vitals).problem !== undefined,
  },
  ownsPattern: isEntityService,
  watch: { section: { title: 'entities', lines: entityLines } },
  dashboard: { reading: entityReading },
  routes: [...ENTITY_ROUTES, ...RUN_ROUTES],
  describe: describeEntities,
  doctor: {
    async mesh(meshView, timeoutMs) {
      const { checkUnserved } = await import('./check-unserved.ts')
      return (await Promise.all([checkStores(meshView, timeoutMs), checkUnserved(meshView, timeoutMs)])).flat()
    },
    withoutMesh: async (mesh, timeoutMs) =>
      await (await import('./check-unserved.ts')).checkStoredRuns(mesh, timeoutMs),
  },
}
