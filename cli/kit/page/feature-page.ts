import type { FunctionComponent } from 'preact'
import type { ActorRow } from '../routes/messages.ts'

/** The parts that a feature adds to the page. They show the fields that its `FeatureView` sends. */
export interface FeaturePage {
  readonly view?: PageView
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
  /** The names of its items that match a search. */
  readonly search?: (matches: (text: string) => boolean) => string[]
}
