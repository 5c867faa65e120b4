// What an order makes of a host's record. It is pure.
import { GreenroomError } from '../../node/errors/errors.ts'
import {
  type DeployOrder,
  previousAfter,
  type Release,
  releasesOf,
  runsAlike,
  type StoredRecord,
  type Variables,
} from './deployment.ts'

export type DeployedRecord = StoredRecord & { readonly current: Release }

/** The record after a deploy. It keeps only the variables of its two releases. @throws GreenroomError `DEPLOY_CONFLICT` */
export function nextRecord(
  before: StoredRecord | undefined,
  { release, variables, ...change }: DeployOrder,
  stamp: Pick<Release, 'by' | 'at'>,
): DeployedRecord {
  const current = withOmittedFields({ ...release, ...stamp }, before)
  const record = { ...change, current, previous: previousAfter(before, current) }
  const ids = new Set(releasesOf(record).flatMap(({ settings }) => settings?.variables?.id ?? []))
  const secrets = [...ids].map((id) => {
    const isRecorded = before?.secrets?.some((one) => one.id === id) === true
    return { id, variables: isRecorded || variables === undefined ? variablesIn(before, id) : variables }
  })
  return secrets.length === 0 ? record : { ...record, secrets }
}

/** @param id undefined for a release without variables @throws GreenroomError `DEPLOY_CONFLICT` if they are gone */
export function variablesIn(record: StoredRecord | undefined, id: string | undefined): Variables {
  if (id === undefined) return []
  const found = record?.secrets?.find((one) => one.id === id)
  if (found !== undefined) return found.variables
  throw new GreenroomError('DEPLOY_CONFLICT', 'another command has replaced the variables meanwhile: try again')
}

/** A script, or a variable such as `NODE_OPTIONS`, runs any code without an upload. A rollback brings neither. */
export function bringsCode(before: StoredRecord | undefined, release: Release): boolean {
  if (release.start === undefined && release.settings?.variables === undefined) return false
  return !releasesOf(before).some((recorded) => runsAlike(recorded, release))
}

/** The command of 0.3.0 drops the fields that it does not know. A later one always sends `settings` in a deploy. */
function withOmittedFields(release: Release, before: StoredRecord | undefined): Release {
  if (release.settings !== undefined) return release
  if (release.origin === undefined)
    return { ...release, root: before?.current?.root, settings: before?.current?.settings }
  const candidates = releasesOf(before).filter(({ version }) => version === release.version)
  return { ...(candidates.find(({ id }) => id === release.id) ?? candidates.at(-1)), ...release }
}
