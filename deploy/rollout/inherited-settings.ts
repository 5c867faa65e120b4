import { outermost } from '../../features/code/copies/copy-spec.ts'
import { releasesOf, type Settings } from '../records/deployment.ts'
import type { Deployment } from '../status/merged-deployment.ts'
import { originOf } from './rollback.ts'

/** The settings of the latest release, and the lasting ones of a later deploy that has failed or was undone. */
export function inheritedSettings({ latest, plan, records }: Deployment): Settings {
  const settings = latest?.settings ?? {}
  const since = Math.max(latest === undefined ? 0 : originOf(latest), plan.undeployed?.serial ?? 0)
  const deploys = records.flatMap(({ status }) => [
    ...(status.attempt === undefined ? [] : [status.attempt]),
    ...releasesOf(status).map((release) => ({ ...release.settings, serial: originOf(release) })),
  ])
  const [later] = deploys.filter(({ serial }) => serial > since).toSorted((a, b) => b.serial - a.serial)
  return {
    ...settings,
    releaseCommand: later?.releaseCommand ?? settings.releaseCommand,
    persist:
      later?.persist === undefined ? settings.persist : outermost([...later.persist, ...(settings.persist ?? [])]),
    discard: (later ?? settings).discard,
  }
}
