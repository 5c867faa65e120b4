import type { FunctionComponent } from 'preact'
import type { ActorRow } from '../routes/messages.ts'

/** The parts that a feature adds to the page. They show the fields that its `FeatureView` sends. */
export interface FeaturePage {
  readonly view?: PageView
  /** A hook that runs in every view, for data that the live stream lacks. */
  readonly useData?: () => void
  /** Notes above the map. */
  readonly MapNotes?: FunctionComponent
  /** Notes at the top of an actor's page. */
  readonly ActorNotes?: FunctionComponent<{ actor: ActorRow }>
  /** Figures in the card "About" of an actor's page. */
  readonly ActorFigures?: FunctionComponent<{ actor: ActorRow }>
}

/** A view with a tab and a number key. */
export interface PageView {
  /** Its address, after `#/`. */
  readonly path: string
  readonly label: string
  readonly Page: FunctionComponent
  /** Whether its tab is shown; default always. */
  readonly isUsed?: () => boolean
  /** Its items that match a search, with their addresses. It is a hook, so it may ask the server. */
  readonly useSearch?: (query: string) => { readonly label: string; readonly to: string }[]
}
