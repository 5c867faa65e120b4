import { mkdtempDisposableSync, readdirSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { Cache } from '../../../../features/code/scan/cache.ts'

/** More than `MAX_SCAN_CACHE_ENTRIES`. */
const KEYS = Array.from({ length: 16_400 }, (_, key) => String(key))

async function scan(folder: string, keys: readonly string[]): Promise<number> {
  const cache = new Cache(folder)
  const missed = keys.filter((key) => cache.get(key, '') === undefined)
  for (const key of missed) cache.set(key, '', 'found')
  await cache.trim()
  return missed.length
}

test("a project that is larger than the cache keeps its own entries, until another project's scan trims them", async () => {
  using folder = mkdtempDisposableSync(join(tmpdir(), 'greenroom-scan-'))
  await scan(folder.path, KEYS)
  expect(await scan(folder.path, KEYS)).toBe(0)
  await scan(folder.path, ['other'])
  expect(readdirSync(folder.path).length).toBeLessThan(KEYS.length * 0.6)
})
