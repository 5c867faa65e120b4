import type { IncomingMessage } from 'node:http'
import type { ActorVitals, MemberSnapshot, PatternStats } from '../../../observe.ts'
import type { MeshView } from '../mesh/mesh-view.ts'
import type { ActorDescription } from '../mesh/read-actor.ts'
import type { ActorView, MeshModel } from '../model/mesh-model.ts'
import type { MeshPoll } from '../model/mesh-poll.ts'
import type { Finding } from './finding.ts'
import type { GridColumn, GridRow } from './grid.ts'
import type { Line } from './line.ts'

/**
 * The rows and checks that a feature adds to `watch`, the dashboard, `describe` and `doctor`. `features.ts` lists them.
 * Its functions must escape text from the mesh with `visible`.
 */
export interface FeatureView {
  /** Reads data that the actors' vitals do not hold, while `watch` or the dashboard is open. */
  readonly poll?: MeshPoll<unknown>
  readonly health?: HealthWarning
  /** Whether the feature uses this pool, service or topic internally. The lists of patterns then leave it out. */
  readonly ownsPattern?: (pattern: PatternStats) => boolean
  readonly watch?: WatchParts
  readonly dashboard?: DashboardFields
  readonly routes?: readonly DashboardRoute[]
  /** Lines that `describe` prints below an actor's functions. */
  readonly describe?: (vitals: NonNullable<ActorDescription['vitals']>) => string[]
  readonly doctor?: DoctorChecks
}

/** A health label for an actor that answers in time, but needs attention. */
interface HealthWarning {
  /** At most 7 characters. */
  readonly label: string
  /** Explains the label on the help screen. */
  readonly meaning: string
  readonly applies: (vitals: ActorVitals) => boolean
}

interface WatchParts {
  readonly tab?: WatchTab
  /** Lines at the top of an actor's details. */
  readonly facts?: (vitals: ActorVitals) => (readonly [label: string, value: string])[]
  /** A section of an actor's details. It is left out if it has no lines. */
  readonly section?: { readonly title: string; readonly lines: (actor: ActorView) => Line[] }
}

/** A table with a tab of its own. The tab bar names it only while it has rows. */
export interface WatchTab<Row = unknown> {
  readonly name: string
  readonly columns: readonly GridColumn<Row>[]
  readonly rows: (model: MeshModel, filter: string) => readonly GridRow<Row>[]
  /** The peer id of the actor that Enter opens. */
  readonly actorId: (row: Row) => string | undefined
  /** The text below the table while the row is selected. */
  readonly fullText: (row: Row, now: number) => string
  /** Lines about several rows, below the table. The screen shows the first few. */
  readonly notes?: (rows: readonly Row[]) => Line[]
  /** Says why there are no rows. */
  readonly whyEmpty: (model: MeshModel) => string
}

/** Hides the type of a tab's rows. That is safe, because the screen passes a row only to the tab that returned it. */
export function watchTab<Row>(tab: WatchTab<Row>): WatchTab {
  return tab as unknown as WatchTab
}

/** Each function returns further fields for one type of `cli/kit/routes/messages.ts`. The feature's page reads them. */
export interface DashboardFields {
  /** For `Update`. A field is sent whenever its JSON changes, so use null for a missing value. */
  readonly update?: (model: MeshModel) => object
  /** For `ActorRow`. */
  readonly actorRow?: (actor: ActorView) => object
  /** For `Reading`, which the page keeps for its plots. */
  readonly reading?: (actor: ActorView) => object
}

/** A POST request that the feature's page sends to the dashboard. */
export interface DashboardRoute {
  readonly path: string
  /** Whether it changes anything. A read-only dashboard then refuses it. */
  readonly isAct: boolean
  /** Returns the JSON to send. */
  readonly answer: (meshView: MeshView, request: IncomingMessage) => Promise<unknown>
}

interface DoctorChecks {
  /** Judges a root that has answered. */
  readonly root?: (root: MemberSnapshot, vitals: ActorVitals) => Finding[]
  /** Asks the mesh itself, while the other checks run. @param timeoutMs for each request */
  readonly mesh?: (meshView: MeshView, timeoutMs: number) => Promise<Finding[]>
  /** Runs in place of `mesh` if the mesh cannot be inspected. */
  readonly withoutMesh?: (mesh: string, timeoutMs: number) => Promise<Finding[]>
}
