import { readFileSync } from 'node:fs'
import type { Plugin } from 'rolldown'
import { BUNDLE_MANIFEST, type BundledPackage } from '../../nursery/process/bundle-versions.ts'
import { licenceNotices } from './licence-notices.ts'

/** Writes the versions and the licences of the packages that went into the bundle. */
export function packageList(sources: string): Plugin {
  /** The folder of a module's package; empty for greenroom's own modules and for external ones. */
  const folderOf = (id: string): string => {
    if (id.startsWith(sources) && !id.includes('node_modules', sources.length)) return ''
    return /^.*\/node_modules\/(?:@[^/]+\/)?[^/]+/.exec(id.replaceAll('\\', '/'))?.[0] ?? ''
  }
  return {
    name: 'package-list',
    generateBundle() {
      const modules = Map.groupBy(this.getModuleIds(), folderOf)
      const folders = [...modules.keys()].toSorted()
      const packages = folders.map((folder, own): BundledPackage => {
        const imported = modules.get(folder)!.flatMap((id) => {
          const info = this.getModuleInfo(id)
          return info === null ? [] : [...info.importedIds, ...info.dynamicallyImportedIds]
        })
        const indices = new Set(imported.map((id) => folders.indexOf(folderOf(id))))
        const imports = [...indices].filter((index) => index > 0 && index !== own).toSorted((a, b) => a - b)
        if (folder === '') return { name: 'greenroom', version: '', imports }
        const { version } = JSON.parse(readFileSync(`${folder}/package.json`, 'utf8')) as BundledPackage
        return { name: folder.split('/node_modules/').at(-1)!, version, imports }
      })
      this.emitFile({ type: 'asset', fileName: BUNDLE_MANIFEST, source: JSON.stringify(packages) })
      this.emitFile({ type: 'asset', fileName: 'THIRD-PARTY-LICENSES.txt', source: licenceNotices(folders.slice(1)) })
    },
  }
}
