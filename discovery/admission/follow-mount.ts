import { areaLog } from '../../node/actor/log.ts'
import { describeError } from '../../node/errors/errors.ts'
import { secretIdOf } from '../records/secret-proof.ts'
import type { Discovery } from '../shell/discovery.ts'
import type { LedgerKeeper } from './ledger-keeper.ts'
import type { MountedSecret } from './mounted-secret.ts'
import { OVERLAP_MS } from './rotation.ts'

/** How often a root reads its mounted secret. @limit Internal */
// A watch would miss the swap of links by which Kubernetes updates a mount.
const MOUNT_POLL_MS = 1_000
/** Readings for which a mount may lag behind the mesh before a warning. Kubernetes needs up to two minutes. */
const OUTDATED_READINGS = 300
/** Readings in which no root has the mesh's secret in its mount any more, before the mesh goes back. A restart fits in. */
const ABANDONED_READINGS = 15

/**
 * Rotates the mesh's secret whenever the mount gets a new one. Returns a function that stops that.
 *
 * @param isShutOut whether the mesh refuses this root's secret. Its peers may then have only a leaked one.
 */
export function followMount(
  mount: MountedSecret,
  keeper: LedgerKeeper,
  discovery: Discovery,
  isShutOut: () => boolean,
): () => void {
  const { ledger } = keeper
  const log = areaLog('discovery')
  let failures = 0
  let outdated = 0
  /** The id of the last secret of the mesh that a root had in its mount. */
  let lastMounted: string | undefined
  let abandoned = 0
  const advertise = (): void => discovery.advertise({ mount: secretIdOf(mount.secret) })
  const takeNews = async (): Promise<void> => {
    await keeper.catchUp()
    // Another root's mount may have been first.
    if (!mount.isNews(ledger)) return
    await (isShutOut() ? keeper.rotateAlone(mount.secret) : keeper.rotate(OVERLAP_MS, mount.secret))
  }
  // A mount may be rolled back before this root sees it change, and the roots that did see it may be gone.
  const followRollback = async (): Promise<void> => {
    const newest = secretIdOf(ledger.newest)
    const isMounted = keeper.mountedSecrets.includes(newest)
    if (isMounted) lastMounted = newest
    abandoned = isMounted || lastMounted !== newest ? 0 : abandoned + 1
    if (abandoned < ABANDONED_READINGS || isShutOut() || ledger.mayHaveLeaked(mount.secret)) return
    if (ledger.rotation?.rotation.ancestors[0] !== secretIdOf(mount.secret)) return
    log.warn(`no member mounts the mesh's secret any more, so the mesh returns to the one in ${mount.path}`)
    await keeper.rotate(OVERLAP_MS, mount.secret)
  }
  const check = async (): Promise<void> => {
    try {
      const before = mount.secret
      await mount.read()
      if (!Buffer.from(before).equals(mount.secret)) advertise()
      if (mount.isNews(ledger)) await takeNews()
      await mount.remember()
      await followRollback()
      failures = 0
    } catch (error) {
      failures++
      // A file that is being written is empty for a moment.
      if (failures === 2) log.warn(`the mesh keeps its secret: ${describeError(error)}`)
    }
    outdated = ledger.isNewest(mount.secret) ? 0 : outdated + 1
    if (outdated === OUTDATED_READINGS) log.warn(describeOutdated(mount.path))
  }
  advertise()
  let checking: Promise<void> | undefined
  const timer = setInterval(() => {
    checking ??= check().finally(() => {
      checking = undefined
    })
  }, MOUNT_POLL_MS).unref()
  return () => clearInterval(timer)
}

export function describeOutdated(file: string): string {
  return `${file} lacks the mesh's secret, so no new machine can join with it: put a new random secret into that file, the same on every member`
}
