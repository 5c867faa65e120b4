import { upload } from '../../features/code/transfer/upload.ts'
import { type Ordered, releasesOf, runsAlike } from '../records/deployment.ts'
import type { Deployment } from '../status/merged-deployment.ts'
import type { ChosenRollout } from './choose-rollout.ts'
import type { DeployedCode } from './deployed-code.ts'
import type { OnEvent } from './events.ts'
import type { RolloutRequest } from './roll-out.ts'

/** What a deploy sends. */
interface NewRelease extends Pick<Ordered, 'groups' | 'main' | 'drainMs' | 'stopFirst' | 'settings'> {
  readonly code: DeployedCode
}

/** Makes the `releaseFor` of a deploy. It uploads the code for each host's platform. */
export function releaseSender(
  { code, ...fields }: NewRelease,
  { draft }: ChosenRollout,
  deployment: Deployment,
  onEvent: OnEvent,
): RolloutRequest['releaseFor'] {
  let id: string | undefined
  return async (host, portal) => {
    const sent = await upload(
      portal,
      async (platform) => await code.version(platform),
      ({ bytes, totalBytes }) => onEvent({ type: 'uploading', host, bytes, totalBytes }),
    )
    onEvent({ type: 'uploaded', host, sent })
    const release = {
      id: draft.id,
      serial: draft.serial,
      ...fields,
      ...code.fieldsOf(sent.version, sent.host.platform),
    }
    id ??= releaseId(release, deployment)
    return { ...release, id }
  }
}

/** Deploying a kept release again makes no new one, so it pushes none of the others out. */
function releaseId(release: Ordered, { records }: Deployment): string {
  const kept = records.flatMap(({ status }) => releasesOf(status))
  return (kept.find((one) => runsAlike(one, release)) ?? release).id
}
