// This build and the last release, in a form that a test can run and that a project can import.
import { copyFile, symlink } from 'node:fs/promises'
import { join } from 'node:path'
import { cachedFolder, checkout, execute, packedTarball } from '../../support/installed.ts'
import { lastReleaseBuild, type Release } from '../../support/last-release.ts'

export interface Build {
  /** Undefined for this build. */
  readonly release: Release | undefined
  readonly folder: string
  /** The file of the command. */
  readonly command: string
}

/** The compiled package of the last release, or of this build. */
export async function asPackage(release?: Release): Promise<Build> {
  const folder = release === undefined ? await unpackThisBuild() : await compileLastRelease()
  return { release, folder, command: join(folder, 'dist/cli/index.js') }
}

async function unpackThisBuild(): Promise<string> {
  const tarball = await packedTarball()
  return await cachedFolder(`${tarball} unpacked for ${checkout}`, async (folder) => {
    await execute('tar', ['-xf', tarball, '--strip-components=1'], folder)
    await symlink(join(checkout, 'node_modules'), join(folder, 'node_modules'))
  })
}

async function compileLastRelease(): Promise<string> {
  const sources = await lastReleaseBuild()
  return await cachedFolder(`${sources} compiled`, async (folder) => {
    await copyFile(join(sources, 'package.json'), join(folder, 'package.json'))
    await symlink(join(sources, 'node_modules'), join(folder, 'node_modules'))
    await execute(process.execPath, ['scripts/build.ts', join(folder, 'dist')], sources)
  })
}
