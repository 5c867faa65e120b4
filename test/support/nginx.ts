import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { startTool, type Tool } from './tool.ts'

/** The first nginx example of a page of the manual. */
export function nginxExample(page: string): string {
  return /```nginx([^`]+)/.exec(readFileSync(new URL(`../../docs/${page}`, import.meta.url), 'utf8'))![1]!
}

/** Runs nginx in one process, with its files in `directory`. @param command a prefix that enters a network namespace */
export async function startNginx(directory: string, command: readonly string[], http: string): Promise<Tool> {
  const folders = ['client_body', 'proxy', 'fastcgi', 'uwsgi', 'scgi'].map((name) => `${name}_temp_path ${name};`)
  writeFileSync(
    join(directory, 'nginx.conf'),
    `daemon off; master_process off; pid nginx.pid; error_log stderr notice; events {}
    http { access_log off; ${folders.join(' ')} ${http} }`,
  )
  const nginx = startTool(...command, 'nginx', '-p', directory, '-c', 'nginx.conf', '-e', 'stderr')
  await nginx.waitFor(/getrlimit/)
  return nginx
}
