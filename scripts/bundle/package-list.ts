import type { Plugin } from 'rolldown'
import { licenceNotices } from './licence-notices.ts'

/** Writes the licences of the packages that went into a bundle. */
export function packageList(): Plugin {
  return {
    name: 'package-list',
    generateBundle() {
      const folders = [...this.getModuleIds()].flatMap(
        (id) => /^.*\/node_modules\/(?:@[^/]+\/)?[^/]+/.exec(id.replaceAll('\\', '/')) ?? [],
      )
      const source = licenceNotices([...new Set(folders)].toSorted())
      this.emitFile({ type: 'asset', fileName: 'THIRD-PARTY-LICENSES.txt', source })
    },
  }
}
