import * as option from '../../node/input/option-types.ts'
import type { Feature } from '../../nursery/runtime/feature.ts'
import { historyBuiltins } from './history-builtins.ts'

export interface HistoryFeatureOptions {
  /**
   * Records this tree's history on disk; default false. It holds starts, ends and their causes, for `greenroom history`
   * and `greenroom why`. The root also keeps copies for other hosts.
   */
  readonly history?: boolean
}

interface HistorySettings {
  /** In a root: whether it keeps a history. */
  readonly keepsHistory?: boolean | undefined
  /** In a child: the folder of its root's history. */
  readonly history?: string | undefined
}

/** Records starts, ends and their causes on disk. */
export const history: Feature<HistoryFeatureOptions, HistorySettings> = {
  options: { history: option.flag },
  configure: (options) => ({ keepsHistory: options.history }),
  inherit: (_own, runtime) => ({ history: runtime.history?.directory }),
  builtins: historyBuiltins,
  async start({ keepsHistory, history: directory }, { options }) {
    if (keepsHistory === true) return await (await import('./keep-history.ts')).keepHistory(options)
    return directory !== undefined && (await import('./record-events.ts')).recordHistoryIn(directory)
  },
}
