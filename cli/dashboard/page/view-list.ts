import type { PageView } from '../../kit/page/feature-page.ts'
import { FEATURE_PAGES } from './features.ts'
import { Stage } from './stage/stage.tsx'
import { ActorList } from './views/actor-list.tsx'
import { History } from './views/history.tsx'
import { Overview } from './views/overview.tsx'
import { Patterns } from './views/patterns.tsx'

/** In the order of their tabs and number keys. */
export const VIEWS: readonly PageView[] = [
  { path: '', label: 'Map', Page: Overview },
  { path: 'actors', label: 'Actors', Page: ActorList },
  { path: 'pools', label: 'Pools & services', Page: Patterns },
  { path: 'history', label: 'History', Page: History },
  ...FEATURE_PAGES.flatMap(({ view }) => view ?? []),
  { path: 'stage', label: 'Stage', Page: Stage },
]
