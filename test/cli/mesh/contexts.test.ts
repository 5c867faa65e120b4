import { chmodSync, mkdirSync, readFileSync, statSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { afterEach, beforeEach, describe, expect, test, vi } from 'vitest'
import { chooseMesh } from '../../../cli/kit/mesh/choose-mesh.ts'
import { contextsFile, saveContexts, MAX_CONTEXTS, readContexts } from '../../../cli/kit/mesh/contexts.ts'
import { useRuntimeDir } from '../../support/runtime-dir.ts'
import { greenroom } from '../support/greenroom.ts'

const runtime = useRuntimeDir()
beforeEach(() => {
  vi.stubEnv('XDG_CONFIG_HOME', join(runtime.path, 'config'))
  vi.stubEnv('GREENROOM_MESH', '')
  vi.stubEnv('GREENROOM_CONTEXT', '')
})
afterEach(() => void vi.unstubAllEnvs())

async function context(...args: string[]): Promise<void> {
  expect(await greenroom('context', ...args)).toMatchObject({ code: 0, stderr: '' })
}

describe('contexts', () => {
  test('the first context is current until another is used, and removing the current one leaves none', async () => {
    expect(chooseMesh({})).toBe('default')
    await context('add', 'home', 'kitchen')
    await context('add', 'work', 'studio')
    expect(chooseMesh({})).toBe('kitchen')
    expect(chooseMesh({ context: 'work' })).toBe('studio')
    await context('use', 'work')
    expect(chooseMesh({})).toBe('studio')
    await context('remove', 'work')
    expect(chooseMesh({})).toBe('default')
    const { stdout } = await greenroom('context', 'list', '--json')
    expect(JSON.parse(stdout)).toEqual([{ name: 'home', mesh: 'kitchen', current: false }])
  })

  test('options override environment variables, which override the current context', async () => {
    await context('add', 'home', 'kitchen')
    await context('add', 'work', 'studio')
    vi.stubEnv('GREENROOM_CONTEXT', 'work')
    expect(chooseMesh({})).toBe('studio')
    vi.stubEnv('GREENROOM_MESH', 'stage')
    expect(chooseMesh({})).toBe('stage')
    expect(chooseMesh({ context: 'home' })).toBe('kitchen')
    expect(chooseMesh({ mesh: 'cellar' })).toBe('cellar')
    expect(() => chooseMesh({ mesh: 'cellar', context: 'home' })).toThrow('give one of them')
  })

  test('are stored in a file that only the user can read', async () => {
    await context('add', 'home', 'kitchen')
    expect(statSync(contextsFile()).mode & 0o777).toBe(0o600)
    expect(statSync(dirname(contextsFile())).mode & 0o777).toBe(0o700)
    expect(JSON.parse(readFileSync(contextsFile(), 'utf8'))).toEqual({
      current: 'home',
      contexts: { home: { mesh: 'kitchen' } },
    })
  })

  test('a malformed, oversized or world-writable file is refused', () => {
    mkdirSync(dirname(contextsFile()), { recursive: true })
    writeFileSync(contextsFile(), 'nonsense', { mode: 0o600 })
    expect(() => readContexts()).toThrow('cannot be read')
    writeFileSync(contextsFile(), '{"contexts":{"a":{"mesh":1}}}')
    expect(() => readContexts()).toThrow("context 'a' names no mesh")
    writeFileSync(contextsFile(), ' '.repeat(70_000))
    expect(() => readContexts()).toThrow('more than 65536')
    chmodSync(contextsFile(), 0o666)
    expect(() => readContexts()).toThrow('chmod 600')
  })

  test('doctor reports an unreadable file, with or without --mesh', async () => {
    mkdirSync(dirname(contextsFile()), { recursive: true })
    writeFileSync(contextsFile(), 'nonsense', { mode: 0o600 })
    for (const [mesh, ...given] of [[null], ['stage', '--mesh', 'stage']]) {
      const { stdout, stderr, code } = await greenroom('doctor', '--json', ...(given as string[]))
      expect({ stderr, code }).toEqual({ stderr: '', code: 1 })
      expect(JSON.parse(stdout)).toMatchObject({
        mesh,
        severity: 'problem',
        findings: expect.arrayContaining([
          expect.objectContaining({ check: 'contexts', severity: 'problem' }),
        ]) as unknown[],
      })
    }
  })

  test('need valid names and targets, and are limited to 256', async () => {
    expect((await greenroom('context', 'add', '../x', 'kitchen')).stderr).toContain('1 to 64 letters')
    expect((await greenroom('context', 'add', 'x', 'no mesh')).stderr).toContain('neither an invitation')
    expect((await greenroom('context', 'add', 'x', 'greenroom:nonsense')).stderr).toContain('truncated or altered')
    expect((await greenroom('context', 'use', 'x')).stderr).toContain("no context is called 'x'")
    const many = Array.from({ length: MAX_CONTEXTS + 1 }, (_, i) => [`c${i}`, 'mesh'] as const)
    await expect(saveContexts({ current: undefined, meshes: new Map(many) })).rejects.toThrow('256 contexts')
  })
})
