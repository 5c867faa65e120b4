import { areaLog } from '../../node/actor/log.ts'
import { describeError } from '../../node/errors/errors.ts'
import type { LedgerKeeper } from './ledger-keeper.ts'
import type { MountedSecret } from './mounted-secret.ts'
import { OVERLAP_MS } from './rotation.ts'

/** How often a root reads its mounted secret. @limit Internal */
// A watch would miss the swap of links by which Kubernetes updates a mount.
const MOUNT_POLL_MS = 1_000
/** Readings for which a mount may lag behind the mesh before a warning. Kubernetes needs up to two minutes. */
const OUTDATED_READINGS = 300

/**
 * Rotates the mesh's secret whenever the mount gets a new one. Returns a function that stops that.
 *
 * @param isShutOut whether the mesh refuses this root's secret. Its peers may then have only a leaked one.
 */
export function followMount(mount: MountedSecret, keeper: LedgerKeeper, isShutOut: () => boolean): () => void {
  const { ledger } = keeper
  const log = areaLog('discovery')
  let failures = 0
  let outdated = 0
  const takeNews = async (): Promise<void> => {
    await keeper.catchUp()
    // Another root's mount may have been first.
    if (!mount.isNews(ledger)) return
    await (isShutOut() ? keeper.rotateAlone(mount.secret) : keeper.rotate(OVERLAP_MS, mount.secret))
  }
  const check = async (): Promise<void> => {
    try {
      await mount.read()
      if (mount.isNews(ledger)) await takeNews()
      await mount.remember()
      failures = 0
    } catch (error) {
      failures++
      // A file that is being written is empty for a moment.
      if (failures === 2) log.warn(`the mesh keeps its secret: ${describeError(error)}`)
    }
    outdated = ledger.isNewest(mount.secret) ? 0 : outdated + 1
    if (outdated === OUTDATED_READINGS) log.warn(describeOutdated(mount.path))
  }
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
