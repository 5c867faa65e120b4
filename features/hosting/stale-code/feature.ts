import { InvalidArgument } from '../../../node/errors/errors.ts'
import { readEnv } from '../../../node/input/environment.ts'
import * as option from '../../../node/input/option-types.ts'
import type { ActorRuntime } from '../../../nursery/runtime/actor-runtime.ts'
import { type Feature, settingsOf } from '../../../nursery/runtime/feature.ts'
import { LazyState, RuntimeState } from '../../../nursery/runtime/runtime-state.ts'
import { serveWith } from '../../../rpc/functions/define-builtin.ts'
import { shipsCode } from '../../code/feature.ts'
import { hosting } from '../feature.ts'
import { COMPARE_CODE } from './builtins.ts'
import type { HostCopies } from './host-copies.ts'
import type { OwnerCheck } from './owner-check.ts'

export interface StaleCodeFeatureOptions {
  /**
   * What to do when a host's copy of a module differs from this program's, or cannot be compared. The comparison
   * includes your own files that the module imports. `'refuse'` warns and tries the next host, and `'allow'` compares
   * nothing. Children and placed actors inherit it. Default `GREENROOM_STALE_CODE`, or else `'warn'`.
   *
   * The comparison covers the module, and all code, JSON and WebAssembly that it reaches through imports with a literal
   * path. It includes other packages of the same workspace. It leaves out installed packages, except the one that
   * contains the module. Line endings and a byte order mark are ignored. Shipped code, and modules that you give as
   * strings, are not compared.
   *
   * The owner reads its own files only once, when it first uses them on a host. If you then update all machines, the
   * running owner has the old version, and its warning tells you to restart it.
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
/** Set once an actor has begun a comparison beside a start. */
const isComparing = new RuntimeState<true>()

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
      const { staleCode: chosen = 'warn' } = settingsOf(runtime, staleCode)
      const { modules } = attempt.spec
      if (chosen === 'allow' || modules.every((one) => typeof one === 'string') || shipsCode(runtime, modules))
        return undefined
      const loading = checks.load(runtime)
      if (chosen === 'refuse') return loading.then(async (check) => await check.requireSame(attempt))
      // A warning need not delay the boot. `childReady` waits for it, and reports a failure to load.
      isComparing.set(runtime, true)
      loading.then((check) => check.begin(attempt)).catch(() => {})
      return undefined
    },
    send: (child) => ({ staleCode: child.staleCode }),
    read: (order) => (order.staleCode === undefined ? {} : { staleCode: policy(order.staleCode, 'staleCode') }),
  },
  builtins: [serveWith(copiesOf, COMPARE_CODE, (loaded, ...call) => loaded.compare(...call))],
  vitals: (runtime) => copies.of(runtime)?.vitals(),
  childReady: ({ process }, runtime) =>
    process.host !== undefined && isComparing.of(runtime) === true
      ? checks.load(runtime).then(async (check) => await check.finish(process))
      : undefined,
}

async function copiesOf(runtime: ActorRuntime): Promise<HostCopies> {
  const settings = settingsOf(runtime, hosting).hosting
  if (settings !== undefined) return await copies.load(runtime, settings.directory)
  throw new InvalidArgument(`${runtime.self.name} does not host actors (allowSpawn is off)`)
}
