import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { beforeEach, describe, expect, test, vi } from 'vitest'
import { greenroom } from '../../cli/support/greenroom.ts'
import { expectNothingLeft } from '../../support/expect-nothing-left.ts'
import { startProgram } from '../../support/program.ts'
import { useRuntimeDir } from '../../support/runtime-dir.ts'
import { DEPOSIT, UP, writeProject } from './bank-project.ts'

const runtime = useRuntimeDir()
expectNothingLeft()

const command = new URL('../../../cli/index.ts', import.meta.url)
const bank = fileURLToPath(new URL('./bank.ts', import.meta.url))

describe('the store of a root', () => {
  beforeEach(() => void vi.stubEnv('GREENROOM_MESH', 'shop'))
  const printed = async (...args: string[]): Promise<string> => {
    const ran = await greenroom(...args)
    expect(ran).toEqual({ ...ran, code: 0 })
    return ran.stdout
  }

  test('is the one of up --store, also for a deployment', async () => {
    const store = ['--store', `sqlite:${join(runtime.path, 'my café.db')}`]
    expect(await printed(...UP, ...store, '--detach')).toContain(`its entities are stored in ${store[1]}`)
    try {
      await printed('deploy', writeProject(runtime.path), '--on', 'one', '--trial', '0')
      expect(await printed(...DEPOSIT)).toBe('5')
    } finally {
      expect(await printed('leave')).not.toContain('entities')
    }
    expect(await printed('entities', 'list', 'account', ...store)).toBe('ada  { cents: 5 }')
  })

  test('is the one of run --store, before GREENROOM_STORE', async () => {
    const args = ['run', '--store', 'sqlite:a.db', bank]
    await using owner = await startProgram(command, {
      args,
      cwd: runtime.path,
      env: { GREENROOM_STORE: 'memory:' },
    })
    await owner.waitForLine('the banks are open', 20_000)
    expect(await printed(...DEPOSIT)).toBe('5')
    owner.kill('SIGTERM')
    await owner.waitForExit()
    const store = `sqlite:${join(runtime.path, 'a.db')}`
    expect(await printed('entities', 'list', 'account', '--store', store)).toBe('ada  { cents: 5 }')
  })

  test("is by default the mesh's file, which outlasts leave", async () => {
    await printed(...UP, '--detach')
    try {
      await printed('deploy', writeProject(runtime.path), '--on', 'one', '--trial', '0')
      expect(await printed(...DEPOSIT)).toBe('5')
    } finally {
      expect(await printed('leave')).toMatch(/its entities remain in .*shop\.db/)
    }
    expect(await printed('entities', 'list', 'account')).toBe('ada  { cents: 5 }')
  })
})
