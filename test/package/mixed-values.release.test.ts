// Values between this build and the first release, and between Node versions.
import { rm, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { run } from '../../index.ts'
import { mirror } from '../nursery/fixtures/mirror.ts'
import { deadline } from '../support/headroom.ts'
import { execute, INSTALL_MS, newProject, nodeBinary } from '../support/installed.ts'
import { releasedBuild } from '../support/released.ts'
import { useRuntimeDir } from '../support/runtime-dir.ts'

useRuntimeDir()

let project: string
let released: string
let node22: string
beforeAll(async () => {
  ;[project, released, node22] = await Promise.all([newProject(), releasedBuild(), nodeBinary('22.18.0')])
}, INSTALL_MS)
afterAll(async () => await rm(project, { recursive: true, force: true }))

/** Serves `value`, and runs assertions on it in a peer that imports `library`. */
async function checkInPeer(node: string, library: string, value: unknown, assertions: string) {
  await writeFile(
    join(project, 'peer.js'),
    `import { deepStrictEqual as same } from 'node:assert'
    import { expose, run, waitForActor } from '${library}'
    const state = () => {}
    async function* stateItems() {}
    expose(import.meta, { state, stateItems }, 'mirror')
    await run(async () => {
      const portal = await waitForActor('server')
      for (const value of [await portal.run(state), await Array.fromAsync(await portal.run(stateItems))]) { ${assertions} }
      console.log('checked')
    }, { mesh: 'mixed' })`,
  )
  const options = { mesh: 'mixed', name: 'server', modules: [mirror], statespace: { value } }
  expect(await run(() => execute(node, ['peer.js'], project, { timeout: deadline(45_000) }), options)).toBe('checked\n')
}

test('the first release reads Buffers, URLs, byte order marks and deep values from this build', async () => {
  const deep = Array.from({ length: 500 }).reduce<unknown>((inner) => [inner], 'end')
  const buffers = [3, 5_000, 2_000_000].map((size) => Buffer.alloc(size, 7))
  await checkInPeer(
    process.execPath,
    join(released, 'index.ts'),
    [new URL('https://example.org/'), '\ufeff'.padEnd(100), deep, ...buffers],
    `same(String(value[0]), 'https://example.org/')
    same(value[1], '\\ufeff'.padEnd(100))
    same(value[2].flat(Infinity), ['end'])
    same(value.slice(3).map((bytes) => Buffer.from(bytes)), [3, 5000, 2e6].map((size) => Buffer.alloc(size, 7)))`,
  )
})

test('Node 22 reads a Float16Array as a Float32Array of the same numbers', async () => {
  await checkInPeer(
    node22,
    'greenroom',
    [Float16Array.of(1.5, -0, 2 ** -24, 65_504, -Infinity, NaN)],
    'same(value[0].constructor, Float32Array); same([...value[0]], [1.5, -0, 2 ** -24, 65504, -Infinity, NaN])',
  )
})
