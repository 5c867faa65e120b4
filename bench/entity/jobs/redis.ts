import { spawn, spawnSync } from 'node:child_process'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import { end, onFreePort } from '../../../test/support/server-process.ts'

const SETTINGS = ['--bind', '127.0.0.1', '--appendonly', 'yes', '--appendfsync', 'always', '--save', '']

export function whyNoRedis(): string | undefined {
  return spawnSync('redis-server', ['--version']).status === 0 ? undefined : 'redis-server is not installed'
}

/** Starts a Redis on loopback that syncs each write before it answers, and returns its port. It ends with `stack`. */
export async function startRedis(stack: AsyncDisposableStack): Promise<number> {
  const folder = mkdtempSync(join(tmpdir(), 'greenroom-bench-'))
  stack.defer(() => rmSync(folder, { recursive: true }))
  return await onFreePort(async (port) => {
    const args = [...SETTINGS, '--port', String(port)]
    const server = spawn('redis-server', args, { cwd: folder, stdio: ['ignore', 'pipe', 'inherit'] })
    process.once('exit', () => server.kill('SIGKILL'))
    stack.defer(() => end(server, 'SIGKILL'))
    const log: string[] = []
    for await (const line of createInterface({ input: server.stdout })) {
      if (line.includes('Ready to accept connections')) return
      log.push(line)
    }
    throw new Error(`redis-server exited before it listened: ${log.join('\n')}`)
  })
}
