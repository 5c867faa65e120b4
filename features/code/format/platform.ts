import { readFileSync } from 'node:fs'
import type { Platform } from './manifest.ts'

let own: Platform | undefined

/** The platform of this process. */
export function ownPlatform(): Platform {
  own ??= { os: process.platform, cpu: process.arch, ...(process.platform === 'linux' ? { libc: ownLibc() } : {}) }
  return own
}

/** Such as `linux-x64-glibc`. */
export function showPlatform({ os, cpu, libc }: Platform): string {
  return [os, cpu, ...(libc === undefined ? [] : [libc])].join('-')
}

function ownLibc(): string {
  try {
    // Node's diagnostic report says it too, but takes long in a process with many sockets.
    return readFileSync('/proc/self/maps', 'latin1').includes('/ld-musl-') ? 'musl' : 'glibc'
  } catch {
    return 'glibc'
  }
}
