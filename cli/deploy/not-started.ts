import { meshPaths } from '../../discovery/admission/mesh-paths.ts'
import { visible } from '../../node/actor/safe-text.ts'
import { RecordFiles } from '../../deploy/records/record-files.ts'

/** What `up` says without `--allow-code`, if this machine has recorded deployments. */
export async function describeNotStarted(mesh: string): Promise<string | undefined> {
  const files = new RecordFiles(meshPaths(mesh).kept)
  const names: string[] = []
  // A folder that cannot be read must not fail a root that does not use it.
  for (const name of await files.names().catch(() => [])) {
    const record = await files.read(name).catch(() => undefined)
    if (record === undefined || record.current !== undefined) names.push(name)
  }
  if (names.length === 0) return undefined
  const what = names.length === 1 ? '1 deployment is' : `${names.length} deployments are`
  return `${what} not started, because --allow-code is not given: ${visible(names.join(', '))}`
}
