import { existsSync } from 'node:fs'
import { join } from 'node:path'
import { beforeEach, expect, test, vi } from 'vitest'
import { encodeInvitation, newInvitationToken } from '../../../discovery/admission/invitation-format.ts'
import { expectNothingLeft } from '../../support/expect-nothing-left.ts'
import { useRuntimeDir } from '../../support/runtime-dir.ts'
import { ID } from '../support/detached-peer.ts'
import { greenroomInProcess, startInProcess } from '../support/greenroom.ts'

const runtime = useRuntimeDir()
expectNothingLeft()
beforeEach(() => {
  vi.stubEnv('XDG_CONFIG_HOME', join(runtime.path, 'config'))
  vi.stubEnv('GREENROOM_MESH', undefined)
  return () => void vi.unstubAllEnvs()
})

const folderOf = (mesh: string): string => join(runtime.path, `greenroom-${process.getuid?.()}`, mesh)

test.each([[['rotate']], [['ban']], [['ban', 'somebody']], [['unban', 'somebody']]])(
  '%j refuses an unknown mesh, and does not found it',
  async (args) => {
    const { code, stderr } = await greenroomInProcess(...args, '--mesh', 'typo', '--json')
    expect(JSON.parse(stderr)).toMatchObject({ error: { code: 'NOBODY_THERE', details: { mesh: 'typo' } } })
    expect(code).toBe(3)
    expect(existsSync(folderOf('typo'))).toBe(false)
  },
)

test('join rejects a malformed invitation and an empty standard input', async () => {
  expect(await greenroomInProcess('join', 'greenroom:nonsense')).toMatchObject({
    code: 1,
    stderr: expect.stringContaining('truncated or altered') as string,
  })
  expect(await greenroomInProcess('join', '-')).toMatchObject({
    code: 1,
    stderr: expect.stringContaining('no invitation on the standard input') as string,
  })
})

test('an invitation is read from a standard input that stays open', async () => {
  for (const args of [
    ['join', '-'],
    ['up', '--join', '-'],
    ['context', 'add', 'work', '-'],
  ]) {
    const asked = startInProcess(...args)
    asked.type('\r\n  greenroom:nonsense')
    expect((await asked.waitForExit(20_000)).code).toBe(1)
    expect(asked.stderr.join()).toContain('truncated or altered')
  }
})

test.each([[['--mesh', 'stage']], [['--context', 'work']]])(
  'up %j refuses an invitation to another mesh before it is used',
  async (named) => {
    await greenroomInProcess('context', 'add', 'work', 'stage')
    const doorKey = new Uint8Array(32)
    const invitation = encodeInvitation({
      ...newInvitationToken(doorKey, 'studio', {}),
      doorKey,
      addresses: [`/ip4/127.0.0.1/tcp/1/p2p/${ID}`],
    })
    const { code, stderr } = await greenroomInProcess('up', ...named, '--join', invitation)
    expect(stderr).toContain("the invitation is to mesh 'studio', and mesh 'stage' was asked for")
    expect(code).toBe(2)
    expect(existsSync(folderOf('studio'))).toBe(false)
  },
)

test.each([[['invite', '--expires', 'soon']], [['up', '--port', '99999']], [['join']], [['members', 'extra']]])(
  'wrong usage %j exits with 2',
  async (args) => {
    const { code, stderr } = await greenroomInProcess(...args)
    expect(code).toBe(2)
    expect(stderr).toContain('error:')
  },
)
