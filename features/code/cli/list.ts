import { resolve } from 'node:path'
import { openOutput } from '../../../cli/output/output.ts'
import { visible } from '../../../node/actor/safe-text.ts'
import { showBytes } from '../../../node/actor/show-bytes.ts'
import { shortVersion } from '../format/manifest.ts'
import { ownPlatform, showPlatform } from '../format/platform.ts'
import { Project, type ProjectVersion } from '../scan/project.ts'
import type { CodeOptions } from './declare.ts'

/** `greenroom ship --list`: what a host of this machine's platform would be sent. */
export async function listShipped(modules: readonly string[], options: CodeOptions['ship']): Promise<void> {
  const out = openOutput(options.json === true)
  const platform = ownPlatform()
  const project = new Project({ warn: (message) => out.note(visible(message)) })
  const entries = modules.map((module) => resolve(module))
  let scanned: ProjectVersion
  try {
    scanned = await project.version(entries, platform)
  } finally {
    await project.close()
  }
  const { id, folder, manifests, packages, unresolved } = scanned
  const files = manifests.at(-1)!.manifest.files.map(({ path, size }) => ({ path, bytes: size }))
  const hostPackages = manifests.flatMap(({ manifest }) => manifest.hostPackages)
  const all = manifests.flatMap(({ manifest }) => manifest.files)
  const total = { files: all.length, bytes: all.reduce((sum, { size }) => sum + size, 0) }
  if (out.json)
    return await out.document({ version: id, folder, platform, files, packages, hostPackages, unresolved, total })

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
      packages.toSorted((a, b) => b.bytes - a.bytes),
    )
  await out.line('')
  for (const { name, version } of hostPackages) await out.line(visible(`From the host: ${name} ${version}`))
  for (const { file, specifier } of unresolved)
    await out.line(visible(`Not found: '${specifier}', which ${file} imports`))
  await out.line(
    `Version ${shortVersion(id)} of ${visible(folder)} for ${showPlatform(platform)}: ` +
      `${total.files} ${total.files === 1 ? 'file' : 'files'}, ${showBytes(total.bytes)} before compression.`,
  )
}
