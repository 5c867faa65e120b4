import { InvalidArgument } from '../../../node/errors/errors.ts'
import { readEnv } from '../../../node/input/environment.ts'
import * as option from '../../../node/input/option-types.ts'
import type { ActorRuntime } from '../../../nursery/runtime/actor-runtime.ts'
import { type Feature, settingsOf } from '../../../nursery/runtime/feature.ts'
import { LazyState } from '../../../nursery/runtime/runtime-state.ts'
import { serveWith } from '../../../rpc/functions/define-builtin.ts'
import { code, shipsCode } from '../../code/feature.ts'
import { isOwnFile } from '../../../rpc/functions/exposed.ts'
import { hosting } from '../feature.ts'
import { COMPARE_CODE } from './builtins.ts'
import type { HostCopies } from './host-copies.ts'
import type { OwnerCheck } from './owner-check.ts'

export interface StaleCodeFeatureOptions {
  /**
   * What to do when a host's copy of a module differs from this program's, or cannot be compared. The comparison
   * includes your own files that the module imports. `'refuse'` warns and tries the next host, `'warn'` runs the host's
   * copy, and `'allow'` compares nothing. Children and placed actors inherit it. Default `GREENROOM_STALE_CODE`, or else
   * `'refuse'`.
   *
   * The comparison covers the module, and all code, JSON and WebAssembly that it reaches through imports with a literal
   * path. It includes other packages of the same workspace. It leaves out installed packages, except the one that
   * contains the module. Line endings and a byte order mark are ignored. Modules that you give as strings are not
   * compared.
   *
   * The owner reads its own files only once, when it first uses them on a host. A file that was edited between the
   * import of the module and that use counts as different, also with `ship`. Restart the owner after an update.
   *
   * `greenroom doctor`, `greenroom watch` and the dashboard mark a host with differing files as `stale`. They read that
   * from the field `staleCode` of its vitals. The mark goes away when the files match again and all actors that loaded
   * the old files have ended. If the owner has exited, the mark goes away when those files change, when the module is
   * next compared, or after an hour.
   */
  readonly staleCode?: 'warn' | 'refuse' | 'allow'
}

interface StaleCodeSettings {
  readonly staleCode?: StaleCodeFeatureOptions['staleCode'] | undefined
}

const policy = option.oneOf(['warn', 'refuse', 'allow'])

const checks = new LazyState<OwnerCheck>(async () => (await import('./owner-check.ts')).OwnerCheck)
const copies = new LazyState<HostCopies, [directory: string]>(async () => (await import('./host-copies.ts')).HostCopies)

/** Compares the code that is installed on a host with the owner's. */
export const staleCode: Feature<StaleCodeFeatureOptions, StaleCodeSettings, StaleCodeSettings> = {
  options: { staleCode: policy },
  configure(options) {
    const given = options.staleCode ?? readEnv('GREENROOM_STALE_CODE')?.toLowerCase()
    return given === undefined ? {} : { staleCode: policy(given, 'GREENROOM_STALE_CODE') }
  },
  inherit: (own, _runtime, sent) => ({ staleCode: (sent ?? own).staleCode }),
  placement: {
    prepare(attempt, runtime) {
      const { staleCode: chosen = 'refuse' } = settingsOf(runtime, staleCode)
      const { modules } = attempt.spec
      // A shipped actor passes on the very files that it runs.
      const isPassedOn = settingsOf(runtime, code).shipped !== undefined
      if (chosen === 'allow' || isPassedOn || !modules.some(isOwnFile)) return undefined
      return checks.load(runtime).then(async (owner) => await owner.check(attempt, chosen, shipsCode(runtime, modules)))
    },
    // The last release has another default.
    send: (child) => ({ staleCode: child.staleCode ?? 'refuse' }),
    read: (order) => (order.staleCode === undefined ? {} : { staleCode: policy(order.staleCode, 'staleCode') }),
  },
  builtins: [serveWith(copiesOf, COMPARE_CODE, (loaded, ...call) => loaded.compare(...call))],
  vitals: (runtime) => copies.of(runtime)?.vitals(),
}

async function copiesOf(runtime: ActorRuntime): Promise<HostCopies> {
  const settings = settingsOf(runtime, hosting).hosting
  if (settings !== undefined) return await copies.load(runtime, settings.directory)
  throw new InvalidArgument(`${runtime.self.name} does not host actors (allowSpawn is off)`)
}
