import { open, rm } from 'node:fs/promises'
import { resolve } from 'node:path'
import { pipeline } from 'node:stream/promises'
import { isDiskFull } from '../../../node/files/private-files.ts'
import { CommandError, EXIT } from '../../kit/command-error.ts'
import { currentIo } from '../../kit/io.ts'
import { withAgent } from './with-agent.ts'
import { withMesh } from '../../kit/mesh/with-mesh.ts'
import { visible } from '../../kit/output/text.ts'
import type { DebugOptions } from './declare.ts'

const PROFILE_MS = 10_000
const EXTENSIONS = { profile: 'cpuprofile', heap: 'heapsnapshot' } as const

export async function profile(given: string, options: DebugOptions['profile']): Promise<number> {
  return await capture('profile', given, options)
}

export async function heap(given: string, options: DebugOptions['heap']): Promise<number> {
  return await capture('heap', given, options)
}

/** Writes an actor's CPU profile or heap snapshot to a new file. Returns the exit code. */
async function capture(
  kind: keyof typeof EXTENSIONS,
  given: string,
  options: DebugOptions['profile'] & DebugOptions['heap'],
): Promise<number> {
  return await withMesh(options, async (meshView, output) => {
    const member = meshView.member(given)
    const { name, id } = member
    if (kind === 'heap' && member.parent === null && options.force !== true)
      throw new CommandError(
        'BAD_OPTION',
        EXIT.usage,
        `${name} is a root: a heap snapshot blocks it, doubles its memory and may cost it its leases. Add --force to go ahead`,
      )
    const copy = async (write: (chunks: AsyncIterable<string>) => Promise<void>): Promise<void> =>
      await withAgent(meshView, member, kind, async (agent) => {
        await write(kind === 'heap' ? agent.stream('heap') : agent.stream('profile', options.for ?? PROFILE_MS))
      })
    if (options.output === '-') return await copy((chunks) => pipeline(chunks, currentIo().stdout, { end: false }))
    const time = new Date().toISOString().replaceAll(/[-:]|\.\d+/g, '')
    const file = resolve(
      options.output ?? `${name.replaceAll(/[^\p{L}\p{N}_-]/gu, '_').slice(0, 48)}-${time}.${EXTENSIONS[kind]}`,
    )
    // A heap contains the mesh secret.
    const handle = await open(file, 'wx', 0o600).catch((error: Error) => {
      throw new CommandError(
        'NOT_WRITTEN',
        EXIT.failed,
        `${error.message}: give --output a new file in a writable folder`,
      )
    })
    try {
      await copy(async (chunks) => {
        for await (const chunk of chunks) await handle.appendFile(chunk)
      })
      await handle.close()
    } catch (error) {
      await handle.close().catch(() => {})
      await rm(file, { force: true })
      if (!isDiskFull(error)) throw error
      throw new CommandError('NOT_WRITTEN', EXIT.failed, `the disk of ${file} is full: give --output a file on another`)
    }
    if (output.json) await output.document({ name, id, file })
    else await output.line(visible(file))
  })
}
