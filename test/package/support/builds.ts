// This build and the releases, in a form that a test can run and that a project can import.
import { copyFile, symlink } from 'node:fs/promises'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { cachedFolder, checkout, execute, packedTarball } from '../../support/installed.ts'
import { type Release, releasedBuild } from '../../support/released.ts'

export interface Build {
  /** Undefined for this build. */
  readonly release: Release | undefined
  readonly folder: string
  /** The file of the command. */
  readonly command: string
  /** The specifier by which a program imports it. */
  readonly library: string
}

/** The sources of a release, or of this build. They need no compiling, but cannot be imported as `greenroom`. */
export async function fromSources(release?: Release): Promise<Build> {
  const folder = release === undefined ? checkout : await releasedBuild(release)
  return {
    release,
    folder,
    command: join(folder, 'cli/index.ts'),
    library: pathToFileURL(join(folder, 'index.ts')).href,
  }
}

/** The compiled package of a release, or of this build. */
export async function asPackage(release?: Release): Promise<Build> {
  const folder = release === undefined ? await unpackThisBuild() : await compileRelease(release)
  return { release, folder, command: join(folder, 'dist/cli/index.js'), library: 'greenroom' }
}

async function unpackThisBuild(): Promise<string> {
  const tarball = await packedTarball()
  return await cachedFolder(`${tarball} unpacked for ${checkout}`, async (folder) => {
    await execute('tar', ['-xf', tarball, '--strip-components=1'], folder)
    await symlink(join(checkout, 'node_modules'), join(folder, 'node_modules'))
  })
}

async function compileRelease(release: Release): Promise<string> {
  const sources = await releasedBuild(release)
  return await cachedFolder(`${sources} compiled`, async (folder) => {
    await copyFile(join(sources, 'package.json'), join(folder, 'package.json'))
    await symlink(join(sources, 'node_modules'), join(folder, 'node_modules'))
    await execute(process.execPath, ['scripts/build.ts', join(folder, 'dist')], sources)
  })
}
