import { mkdirSync, mkdtempSync, realpathSync, rmSync, symlinkSync, utimesSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { onTestFinished } from 'vitest'
import type { Platform } from '../../../../../features/code/format/manifest.ts'
import { ownPlatform } from '../../../../../features/code/format/platform.ts'
import { Project, type ProjectVersion } from '../../../../../features/code/scan/project.ts'

/** By path: text or bytes, an object for JSON, or `-> target` for a link. */
export type Files = Readonly<Record<string, string | Uint8Array | object>>

export interface Layout {
  readonly folder: string
  readonly cacheFolder: string
  readonly warnings: string[]
  /** The files are dated before this process. */
  write(files: Files): void
  /** A new run of the program. */
  open(): Project
  /** The version of `main.ts`, in a new run. */
  scan(platform?: Platform, entry?: string): Promise<ProjectVersion>
}

/** Writes a project into a folder with a space and an accent. */
export function layoutOf(initial: Files): Layout {
  const top = realpathSync(mkdtempSync(join(tmpdir(), 'greenroom-test-scan-')))
  onTestFinished(() => rmSync(top, { recursive: true, force: true }))
  const [folder, cacheFolder, warnings] = [join(top, 'my café'), join(top, 'cache'), [] as string[]]
  const write = (files: Files): void => {
    for (const [name, content] of Object.entries(files)) {
      const path = join(folder, name)
      mkdirSync(dirname(path), { recursive: true })
      if (typeof content === 'string' && content.startsWith('-> ')) symlinkSync(content.slice(3), path)
      else {
        writeFileSync(
          path,
          typeof content === 'string' || content instanceof Uint8Array ? content : JSON.stringify(content),
        )
        utimesSync(path, 1e9, 1e9)
      }
    }
  }
  const open = (): Project => {
    const project = new Project({ cacheFolder, warn: (message) => warnings.push(message) })
    onTestFinished(() => project.close())
    return project
  }
  write({ 'package.json': { type: 'module' }, ...initial })
  const scan: Layout['scan'] = (platform = ownPlatform(), entry = 'main.ts') =>
    open().version([join(folder, entry)], platform)
  return { folder, cacheFolder, warnings, write, open, scan }
}

/** A CommonJS package that exports its version, followed by those of the packages that it requires. */
export function packageAt(
  folder: string,
  version: string,
  json: { dependencies?: object; [field: string]: unknown } = {},
): Files {
  const parts = [`'${version}'`, ...Object.keys(json.dependencies ?? {}).map((name) => `require('${name}')`)]
  return {
    [`${folder}/package.json`]: { version, ...json },
    [`${folder}/index.js`]: `module.exports = [${parts.join()}].join('>')`,
  }
}

export function ownPathsOf({ manifests }: ProjectVersion): string[] {
  return manifests.at(-1)!.manifest.files.map(({ path }) => path)
}

export function packagePathsOf({ packages }: ProjectVersion): string[] {
  return packages.map(({ path }) => path).toSorted()
}

/** The target of each link, by path. */
export function linksIn({ manifests }: ProjectVersion): Record<string, string> {
  const links = manifests.flatMap(({ manifest }) => [...manifest.links, ...(manifest.fileLinks ?? [])])
  return Object.fromEntries(links.map(({ path, target }) => [path, target]))
}

/** Why each path stays behind. */
export function reasonsIn({ leftOut }: ProjectVersion): Record<string, string> {
  return Object.fromEntries(leftOut.map(({ path, why }) => [path, why]))
}

export async function contentOf(version: ProjectVersion, path: string): Promise<Buffer> {
  const file = version.manifests.flatMap(({ manifest }) => manifest.files).find((each) => each.path === path)!
  return Buffer.concat(await Array.fromAsync(version.read([file]), (piece) => Buffer.from(piece)))
}

/** Writes a version's trees as a host does, removes the project, and returns the path of the first entry. */
export async function moveToHost(layout: Layout, version: ProjectVersion): Promise<string> {
  for (const { id, manifest } of version.manifests) {
    for (const { path } of manifest.files)
      layout.write({ [`../store/trees/${id}/${path}`]: await contentOf(version, path) })
    for (const { path, target, inPackages } of [...manifest.links, ...(manifest.fileLinks ?? [])]) {
      const to = join(layout.folder, '../store/trees', inPackages ? manifest.packages! : id, target)
      layout.write({ [`../store/trees/${id}/${path}`]: `-> ${to}` })
    }
  }
  rmSync(layout.folder, { recursive: true })
  return join(layout.folder, '../store/trees', version.id, version.entries[0]!)
}
