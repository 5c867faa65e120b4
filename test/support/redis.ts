import { spawn, spawnSync } from 'node:child_process'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import { end, onFreePort } from './server-process.ts'

const SETTINGS = ['--bind', '127.0.0.1', '--appendonly', 'yes', '--appendfsync', 'always', '--save', '']

/** Debian's redis-server is only a link to redis-check-rdb of redis-tools, which acts by the name that it is given. */
function findServer(): string | undefined {
  return ['redis-server', 'redis-check-rdb'].find((program) => spawnSync(program, ['--version']).status === 0)
}

export function whyNoRedis(): string | undefined {
  return findServer() === undefined ? 'redis-server is not installed' : undefined
}

/** Starts a Redis on loopback that syncs each write before it answers, and returns its port. It ends with `stack`. */
export async function startRedis(stack: AsyncDisposableStack): Promise<number> {
  const folder = mkdtempSync(join(tmpdir(), 'greenroom-redis-'))
  stack.defer(() => rmSync(folder, { recursive: true }))
  return await onFreePort(async (port) => {
    const args = [...SETTINGS, '--port', String(port)]
    const server = spawn(findServer() ?? 'redis-server', args, {
      argv0: 'redis-server',
      cwd: folder,
      stdio: ['ignore', 'pipe', 'inherit'],
    })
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
