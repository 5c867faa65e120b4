// A code cache in a process of its own, which a test can kill or freeze.
import { spawn } from 'node:child_process'
import { randomBytes } from 'node:crypto'
import { once } from 'node:events'
import { readdirSync } from 'node:fs'
import { join } from 'node:path'
import type { CodeVersion } from '../../../../../features/code/format/manifest.ts'
import { upload } from '../../../../../features/code/transfer/upload.ts'
import type { Target } from '../../../../../rpc/caller/target.ts'
import { startPeer } from './store-host.ts'

export async function startHost(folder: string, prefix: readonly string[] = []) {
  const secret = randomBytes(32)
  const [command, ...args] = [...prefix, process.execPath, join(import.meta.dirname, '../fixtures/host.ts')]
  const child = spawn(command, [...args, folder, secret.toString('hex')], { stdio: ['pipe', 'pipe', 'inherit'] })
  const closed = once(child, 'close')
  const target = JSON.parse(String((await once(child.stdout, 'data'))[0])) as Target
  const sender = await startPeer(secret)
  const portal = sender.rpc.portal(target)
  return {
    child,
    send: async (version: CodeVersion) => await upload(portal, async () => version),
    async [Symbol.asyncDispose]() {
      await sender[Symbol.asyncDispose]()
      child.stdin.end()
      await closed
    },
  }
}

export function contentsOf(store: string): string[] {
  return ['trees', 'manifests', 'files', 'tmp'].flatMap((part) => readdirSync(join(store, part)))
}
