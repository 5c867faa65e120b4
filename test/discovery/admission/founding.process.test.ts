import { once } from 'node:events'
import { existsSync, mkdirSync, readdirSync, writeFileSync } from 'node:fs'
import { type AddressInfo, createServer } from 'node:net'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { beginFounding, undoFounding } from '../../../discovery/admission/founding.ts'
import { readMesh, openMesh } from '../../../discovery/admission/mesh-files.ts'
import { meshPaths } from '../../../discovery/admission/mesh-paths.ts'
import { secretHere } from '../../../discovery/admission/stored-mesh.ts'
import type { RunOptions } from '../../../index.ts'
import { knownMeshes, runResidentRoot } from '../../../admin.ts'
import { greenroom, greenroomProcess } from '../../cli/support/greenroom.ts'
import { ID } from '../../cli/support/detached-peer.ts'
import { expectNothingLeft } from '../../support/expect-nothing-left.ts'
import { useRuntimeDir } from '../../support/runtime-dir.ts'

useRuntimeDir()
expectNothingLeft()

const mesh = 'studio'

async function withBusyPort(body: (address: string) => Promise<void>): Promise<void> {
  await using server = createServer().listen(0, '127.0.0.1')
  await once(server, 'listening')
  await body(`127.0.0.1:${(server.address() as AddressInfo).port}`)
}

async function failToStart(optionsFor: (busy: string) => RunOptions = (busy) => ({ listen: [busy] })): Promise<void> {
  await withBusyPort(async (busy) => {
    const start = runResidentRoot(() => {}, { mesh, history: true, ...optionsFor(busy) })
    await expect(start).rejects.toThrow(/port/)
  })
}

/** The first steps of a resident root's start. */
async function found(): Promise<void> {
  const { rendezvous } = await openMesh(mesh, await beginFounding(meshPaths(mesh)))
  await rendezvous.close()
}

test.each<[string, (busy: string) => RunOptions]>([
  ['its port', (busy) => ({ listen: [busy] })],
  ['the port of its metrics', (busy) => ({ metrics: busy })],
])('a resident root founds no mesh if %s is in use', async (_what, optionsFor) => {
  await failToStart(optionsFor)
  expect(await knownMeshes()).toEqual([])
  expect(readdirSync(meshPaths(mesh).state)).toEqual([])
})

test('up makes no mesh known if its port is in use, or a flag is wrong', async () => {
  await withBusyPort(async (busy) => {
    const flags = [
      ['--listen', busy],
      ['--listen', 'foo', '--detach'],
      ['--store', 'mysql://db'],
    ]
    for (const args of flags) {
      expect((await greenroom('up', '--mesh', mesh, ...args)).code).toBeGreaterThan(0)
      expect(await knownMeshes()).toEqual([])
    }
  })
})

test('a failed start keeps a mesh that existed before', async () => {
  const { ledger } = await readMesh(mesh)
  await failToStart()
  expect(await secretHere(mesh)).toEqual(ledger.newest)
})

test('a failed start keeps the files that were there without a secret', async () => {
  const { kept } = meshPaths(mesh)
  mkdirSync(kept, { recursive: true, mode: 0o700 })
  writeFileSync(join(kept, 'old.key'), '')
  await failToStart()
  expect(readdirSync(kept)).toEqual(['old.key'])
  expect(await secretHere(mesh)).toBeUndefined()
})

test('a root that fails after its start keeps its new mesh', async () => {
  await expect(runResidentRoot(() => Promise.reject(new Error('later')), { mesh })).rejects.toThrow('later')
  expect(await secretHere(mesh)).toBeDefined()
  expect(existsSync(join(meshPaths(mesh).kept, 'founding.json'))).toBe(false)
})

test('a mesh stays if another founder was first', async () => {
  const secret = await beginFounding(meshPaths(mesh))
  const { ledger } = await readMesh(mesh)
  await (await openMesh(mesh, secret)).rendezvous.close()
  await undoFounding(meshPaths(mesh), process.pid)
  expect(await secretHere(mesh)).toEqual(ledger.newest)
})

test('a mesh stays if another process has used its secret meanwhile', async () => {
  await found()
  const invited = await greenroomProcess('invite', '--mesh', mesh, '--address', `/ip4/127.0.0.1/tcp/1/p2p/${ID}`)
  expect(invited.code).toBe(0)
  await undoFounding(meshPaths(mesh), process.pid)
  expect(await secretHere(mesh)).toBeDefined()
})
