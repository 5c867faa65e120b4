import { execFile } from 'node:child_process'
import { readFileSync } from 'node:fs'
import { promisify } from 'node:util'

const PS_MS = 5_000

/** A process's parent and command line. Undefined if it has exited, or the system hides it. */
export async function readProcess(pid: number): Promise<{ parent: number; command: string } | undefined> {
  try {
    if (process.platform === 'linux') {
      const [, parent] = /^PPid:\s*(\d+)/m.exec(readFileSync(`/proc/${pid}/status`, 'utf8')) ?? []
      return { parent: Number(parent), command: readFileSync(`/proc/${pid}/cmdline`, 'utf8').replaceAll('\0', ' ') }
    }
    const args = ['-ww', '-o', 'ppid=', '-o', 'command=', '-p', String(pid)]
    const { stdout } = await promisify(execFile)('/bin/ps', args, { timeout: PS_MS })
    return { parent: Number.parseInt(stdout, 10), command: stdout.trim() }
  } catch {
    return undefined
  }
}
