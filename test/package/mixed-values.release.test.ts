// Values between this build and the first release, and between Node versions.
import { rm, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { run } from '../../index.ts'
import { mirror } from '../nursery/fixtures/mirror.ts'
import { fixtureScript } from '../support/fixture-source.ts'
import { deadline } from '../support/headroom.ts'
import { execute, INSTALL_MS, newProject, nodeBinary } from '../support/installed.ts'
import { releasedBuild } from '../support/released.ts'
import { useRuntimeDir } from '../support/runtime-dir.ts'
import type { Check } from './fixtures/value-reader.ts'

useRuntimeDir()

let project: string
let released: string
let node22: string
beforeAll(async () => {
  ;[project, released, node22] = await Promise.all([newProject(), releasedBuild(), nodeBinary('22.18.0')])
}, INSTALL_MS)
afterAll(async () => await rm(project, { recursive: true, force: true }))

/** Serves `value`, and checks it in a peer that imports `library`. */
async function checkInPeer(node: string, library: string, value: unknown, check: Check) {
  await writeFile(
    join(project, 'peer.js'),
    fixtureScript(new URL('fixtures/value-reader.ts', import.meta.url), library),
  )
  const options = { mesh: 'mixed', name: 'server', modules: [mirror], statespace: { value } }
  expect(await run(() => execute(node, ['peer.js', check], project, { timeout: deadline(45_000) }), options)).toBe(
    'checked\n',
  )
}

test('the first release reads Buffers, URLs, byte order marks and deep values from this build', async () => {
  const deep = Array.from({ length: 500 }).reduce<unknown>((inner) => [inner], 'end')
  const buffers = [3, 5_000, 2_000_000].map((size) => Buffer.alloc(size, 7))
  await checkInPeer(
    process.execPath,
    join(released, 'index.ts'),
    [new URL('https://example.org/'), '\ufeff'.padEnd(100), deep, ...buffers],
    'newerValues',
  )
})

test('Node 22 reads a Float16Array as a Float32Array of the same numbers', async () => {
  await checkInPeer(node22, 'greenroom', [Float16Array.of(1.5, -0, 2 ** -24, 65_504, -Infinity, NaN)], 'halfFloats')
})
