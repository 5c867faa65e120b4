import type { Output } from '../kit/output/output.ts'
import { visible } from '../../node/actor/safe-text.ts'
import { showBytes } from '../../node/actor/show-bytes.ts'
import { shortVersion } from '../../features/code/format/manifest.ts'
import { ownPlatform, showPlatform } from '../../features/code/format/platform.ts'
import type { LeftOut } from '../../features/code/scan/left-out.ts'
import type { ProjectVersion } from '../../features/code/scan/project.ts'

/** A dry run lists so many packages, so that what stays behind remains on the screen. @limit Internal */
const DRY_RUN_PACKAGES = 5

const REASONS: Readonly<Record<LeftOut['why'], string>> = {
  ignored: 'ignored by git',
  secret: 'may hold secrets',
  excluded: 'excluded',
  development: 'for development',
  'not imported': 'not imported',
}

/** Prints what a version sends, and what stays behind. The table has the largest packages, and JSON has all. */
export async function printVersion(scanned: ProjectVersion, out: Output): Promise<void> {
  const { id, folder, manifests, packages, unresolved, leftOut, buildOutput } = scanned
  const platform = manifests.at(-1)!.manifest.platform ?? ownPlatform()
  const files = manifests.at(-1)!.manifest.files.map(({ path, size }) => ({ path, bytes: size }))
  const hostPackages = manifests.flatMap(({ manifest }) => manifest.hostPackages)
  const all = manifests.flatMap(({ manifest }) => manifest.files)
  const total = { files: all.length, bytes: all.reduce((sum, { size }) => sum + size, 0) }
  if (out.json)
    return await out.document({
      version: id,
      folder,
      platform,
      files,
      packages,
      hostPackages,
      unresolved,
      leftOut,
      buildOutput,
      total,
    })

  const size = { title: 'SIZE', cell: ({ bytes }: { bytes: number }) => showBytes(bytes), right: true }
  if (files.length > 0) await out.table([size, { title: 'FILE', cell: ({ path }) => visible(path) }], files)
  if (files.length > 0 && packages.length > 0) await out.line('')
  if (packages.length > 0)
    await out.table(
      [
        size,
        { title: 'FILES', cell: (row) => String(row.files), right: true },
        { title: 'PACKAGE', cell: ({ name, version }) => visible(`${name} ${version}`) },
      ],
      packages.toSorted((a, b) => b.bytes - a.bytes).slice(0, DRY_RUN_PACKAGES),
    )
  if (packages.length > DRY_RUN_PACKAGES) {
    const bytes = showBytes(packages.reduce((sum, one) => sum + one.bytes, 0))
    await out.line(`These are the largest of ${packages.length} packages, with ${bytes} in all. --json lists each.`)
  }
  await out.line('')
  for (const path of buildOutput) await out.line(visible(`Sent although git ignores it: ${path}`))
  for (const [why, reason] of Object.entries(REASONS))
    for (const { path } of leftOut.filter((each) => each.why === why))
      await out.line(visible(`Stays behind: ${path} (${reason})`))
  for (const { name, version } of hostPackages) await out.line(visible(`From the host: ${name} ${version}`))
  for (const { file, specifier } of unresolved)
    await out.line(visible(`Not found: '${specifier}', which ${file} imports`))
  await out.line(
    `Version ${shortVersion(id)} of ${visible(folder)} for ${showPlatform(platform)}: ` +
      `${total.files} ${total.files === 1 ? 'file' : 'files'}, ${showBytes(total.bytes)} before compression.`,
  )
}
