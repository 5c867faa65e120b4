import { execFileSync, spawn, spawnSync } from 'node:child_process'
import { once } from 'node:events'
import { mkdirSync } from 'node:fs'

/** Mounting needs root on Linux. */
export const canMount: boolean = spawnSync('unshare', ['--mount', 'true']).status === 0

/** A small file system in a mount namespace of its own. */
export interface SmallDisk extends AsyncDisposable {
  /** The command prefix for programs that see it. */
  readonly command: readonly string[]
  /** Its path for this process. */
  readonly path: string
  /** Uses up its bytes, or its inodes. Without inodes, even an empty file or a folder cannot be created. */
  fill(what: 'bytes' | 'inodes'): void
  free(): void
}

export async function mountSmallDisk(folder: string, { mib = 1, inodes = 200 } = {}): Promise<SmallDisk> {
  mkdirSync(folder, { recursive: true })
  const mount = `mount -t tmpfs -o size=${mib}m,nr_inodes=${inodes},mode=700 none "$0"; echo; exec cat`
  const holder = spawn('unshare', ['--mount', 'sh', '-ec', mount, folder])
  const closed = once(holder, 'close')
  await once(holder.stdout, 'data')
  const path = `/proc/${holder.pid}/root${folder}`
  const shell = (script: string): void => void execFileSync('sh', ['-c', script, path], { stdio: 'ignore' })
  return {
    command: ['nsenter', `--mount=/proc/${holder.pid}/ns/mnt`, `--wd=${process.cwd()}`],
    path,
    fill: (what) =>
      shell(
        what === 'bytes'
          ? `head -c ${mib + 1}M /dev/zero >>"$0/filler"; true`
          : `for i in $(seq ${inodes}); do true >"$0/filler$i"; done; true`,
      ),
    free: () => shell('rm "$0"/filler*'),
    async [Symbol.asyncDispose]() {
      holder.stdin.end()
      await closed
    },
  }
}
