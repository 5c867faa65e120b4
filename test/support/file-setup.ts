// Runs before each test file. Most files share a worker process, so each must leave it as it found it.
import { readFileSync } from 'node:fs'
import { afterAll, expect, vi } from 'vitest'
import { permanentLogLevel, setLogLevel } from '../../node/actor/log.ts'
import { cpuTimeMs } from './cpu-time.ts'
import { speedUpImports } from './fast-imports.ts'

declare module 'vitest' {
  interface TaskMeta {
    /** Milliseconds of CPU that a test file has used, with its imports. */
    cpuMs?: number
  }
}

const cpuBefore = cpuTimeMs()

// vitest must see every import to replace a module with its mock.
if (!/\bvi\.mock\(/.test(readFileSync(expect.getState().testPath!, 'utf8'))) speedUpImports()

const environment = { ...process.env }
const folder = process.cwd()
const logLevel = permanentLogLevel()

// oxlint-disable-next-line no-empty-pattern -- vitest requires a pattern here
afterAll(({}, file) => {
  file.meta.cpuMs = cpuTimeMs() - cpuBefore
  vi.useRealTimers()
  vi.unstubAllGlobals()
  vi.unstubAllEnvs()
  restoreEnvironment()
  process.chdir(folder)
  setLogLevel(logLevel)
})

function restoreEnvironment(): void {
  for (const name of Object.keys(process.env)) if (!(name in environment)) delete process.env[name]
  Object.assign(process.env, environment)
}
