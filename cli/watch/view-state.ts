import type { ActorRef } from '../../index.ts'
import type { LogLevel } from '../../observe.ts'
import { TOP_ORDERS } from '../kit/input/choices.ts'
import { FEATURE_TABS } from '../feature-views/features.ts'

/** The name of a tab. */
export type Tab = string

/** In the order of their number keys. */
export const TABS: readonly Tab[] = [
  'mesh',
  'actors',
  'streams',
  'events',
  'gone',
  'patterns',
  ...FEATURE_TABS.map(({ name }) => name),
]

/** Sort orders. `age` puts the oldest first. */
export const WATCH_ORDERS = ['age', 'name', ...TOP_ORDERS] as const
type WatchOrder = (typeof WATCH_ORDERS)[number]

/** Maximum characters in a filter. */
export const MAX_FILTER = 64

/** An action that awaits its two confirmations. */
export interface Confirmation {
  readonly act: 'cancel' | 'kill'
  readonly actor: ActorRef
  /** The number of descendants, which end with the actor. */
  readonly below: number
  readonly asked: 1 | 2
}

/** The dashboard's UI state, as plain data. */
export interface ViewState {
  readonly tab: Tab
  /** The key of the selected row in each tab. */
  readonly chosen: Readonly<Partial<Record<Tab, string>>>
  /** Ids of actors whose children are not shown in the tree. */
  readonly folded: readonly string[]
  readonly order: WatchOrder
  readonly reversed: boolean
  readonly filter: string
  /** The filter input, while it is being edited. */
  readonly typing: string | undefined
  /** The actor in the detail view, and the scroll offset. */
  readonly detail: { readonly actor: ActorRef; readonly offset: number } | undefined
  /** The log view. `back` is the number of lines scrolled back; 0 follows new lines. */
  readonly log: { readonly actor: ActorRef; readonly level: LogLevel; readonly back: number } | undefined
  readonly asking: Confirmation | undefined
  readonly helping: boolean
  readonly paused: boolean
  readonly quitting: boolean
}

export const START: ViewState = {
  tab: 'mesh',
  chosen: {},
  folded: [],
  order: 'age',
  reversed: false,
  filter: '',
  typing: undefined,
  detail: undefined,
  log: undefined,
  asking: undefined,
  helping: false,
  paused: false,
  quitting: false,
}
