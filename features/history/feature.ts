import { GreenroomError } from '../../node/errors/errors.ts'
import * as option from '../../node/input/option-types.ts'
import type { ActorRuntime } from '../../nursery/runtime/actor-runtime.ts'
import type { Feature } from '../../nursery/runtime/feature.ts'
import { RuntimeState } from '../../nursery/runtime/runtime-state.ts'
import { serve, serveWith } from '../../rpc/functions/define-builtin.ts'
import { HISTORY_BYTES, HISTORY_COPY, HISTORY_LIST, HISTORY_READ } from './builtins.ts'
import type { HistoryServer } from './serve-history.ts'

export interface HistoryFeatureOptions {
  /**
   * Records this tree's history on disk; default false. It holds starts, ends and their causes, for `greenroom history`
   * and `greenroom why`. The root also keeps copies of other machines' history logs. In a deployed folder, the
   * default is the setting of the host.
   */
  readonly history?: boolean
}

interface HistorySettings {
  /** In a root: whether it keeps a history. */
  readonly keepsHistory?: boolean | undefined
  /** In a root: whether its host records what happens to other roots, so that it need not repeat that. */
  readonly hasRecordingHost?: boolean | undefined
  /** In a child: the folder of its root's history. */
  readonly history?: string | undefined
}

/** A root that keeps a history puts its server here. */
const historyServers = new RuntimeState<HistoryServer>()

/** Records starts, ends and their causes on disk. */
export const history: Feature<HistoryFeatureOptions, HistorySettings> = {
  options: { history: option.boolean },
  configure: (options, { hasRecordingHost }) => ({ keepsHistory: options.history, hasRecordingHost }),
  inherit: (_own, runtime) => ({ history: runtime.history?.directory }),
  builtins: [
    serveWith(serverOf, HISTORY_LIST, (server, _peer, filter) => server.list(filter)),
    serveWith(serverOf, HISTORY_READ, (server, _peer, segment, filter, start) => server.read(segment, filter, start)),
    serveWith(serverOf, HISTORY_BYTES, (server, _peer, segment) => server.bytes(segment)),
    // Every new root is asked, and an error would show as a failed call in the sender's figures.
    serve(HISTORY_COPY, (runtime, _peer, ...copy) => historyServers.of(runtime)?.copy(...copy) ?? null),
  ],
  async start({ keepsHistory, hasRecordingHost, history: directory }, { options }) {
    if (keepsHistory === true)
      return await (await import('./keep-history.ts')).keepHistory(options, historyServers, hasRecordingHost !== true)
    if (directory === undefined) return undefined
    return (await import('./record-events.ts')).recordHistoryIn(directory, false)
  },
}

function serverOf(runtime: ActorRuntime): HistoryServer {
  const server = historyServers.of(runtime)
  if (server !== undefined) return server
  throw new GreenroomError('NO_HISTORY', `${runtime.self.name} is not a root with the option history: true`)
}
