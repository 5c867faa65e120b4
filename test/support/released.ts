import { rm } from 'node:fs/promises'
import { join } from 'node:path'
import { cachedFolder, checkout, execute, npm } from './installed.ts'

/** The commit of the first release. Every later build shares a mesh with it and opens its files. */
const RELEASED = 'ef31394'

/** The folder of the first release's sources and dependencies. Import its `index.ts`, or run its `cli/index.ts`. */
export async function releasedBuild(): Promise<string> {
  return await cachedFolder(RELEASED, async (folder) => {
    const archive = join(folder, 'sources.tar')
    await execute('git', ['archive', '--output', archive, RELEASED], checkout)
    await execute('tar', ['-xf', archive], folder)
    await rm(archive)
    await npm(['ci', '--ignore-scripts'], folder)
  })
}
