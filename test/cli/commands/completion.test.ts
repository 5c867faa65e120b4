import { mkdirSync } from 'node:fs'
import { join } from 'node:path'
import { beforeEach, describe, expect, test, vi } from 'vitest'
import { completionPosition } from '../../../cli/commands/completion.ts'
import { greenroomCommand } from '../../../cli/program.ts'
import { useRuntimeDir } from '../../support/runtime-dir.ts'
import { expectNothingLeft } from '../../support/expect-nothing-left.ts'
import { greenroom } from '../support/greenroom.ts'

const runtime = useRuntimeDir()
expectNothingLeft()
beforeEach(() => {
  vi.stubEnv('XDG_CONFIG_HOME', join(runtime.path, 'config'))
  vi.stubEnv('GREENROOM_MESH', undefined)
  return () => void vi.unstubAllEnvs()
})

async function offered(...words: string[]): Promise<string[]> {
  const { code, stdout, stderr } = await greenroom('complete', '--', ...words)
  expect({ code, stderr }).toEqual({ code: 0, stderr: '' })
  return stdout === '' ? [] : stdout.split('\n').map((line) => line.split('\t')[0]!)
}

describe('completion', () => {
  test('offers subcommands, their options and the supported shells', async () => {
    expect(await offered('me')).toEqual(['members'])
    expect(await offered('context', '')).toEqual(expect.arrayContaining(['list', 'use', 'add', 'remove']))
    expect(await offered('members', '--t')).toEqual(['--timeout'])
    expect(await offered('logs', '--w')).toEqual(['--where'])
    expect(await offered('deploy', '--dry')).toEqual(['--dry-run'])
    expect(await offered('completion', '')).toEqual(['bash', 'zsh', 'fish'])
    expect(await offered('')).toEqual(expect.arrayContaining(['help', 'watch']))
    expect(await offered('')).not.toContain('complete')
    expect(await offered('help', 'me')).toEqual(['members'])
  })

  test('offers the choices of an option or argument, and file names for a path', async () => {
    expect(await offered('level', 'de')).toEqual(['debug'])
    expect(await offered('logs', '--level', 'w')).toEqual(['warn'])
    expect(await offered('logs', '--level=w')).toEqual(['warn'])
    expect(await offered('members', '--timeout', '')).toEqual([])
    expect(await offered('up', '--profile', '')).toEqual(['loopback', 'lan', 'wan'])
    expect(await offered('up', '--relay', '')).toEqual(['off', 'offer', 'use', 'auto'])
    expect(await offered('events', '--type', 'res')).toEqual(['restarting'])
    expect(await offered('events', '--type', 'up', 'res')).toEqual(['restarting'])
    expect(await offered('events', '--type', 'up', '--fol')).toEqual(['--follow'])
    expect(await offered('run', 'wor')).toEqual([':files'])
    expect(await offered('up', '--allow-spawn', '')).toEqual([':files'])
  })

  test('offers the meshes of this machine and the contexts', async () => {
    mkdirSync(join(runtime.path, `greenroom-${process.getuid?.()}`, 'studio', 'roots'), {
      recursive: true,
      mode: 0o700,
    })
    await greenroom('context', 'add', 'home', 'kitchen')
    expect(await offered('members', '--mesh', '')).toEqual(['studio'])
    expect(await offered('members', '--context', 'h')).toEqual(['home'])
    expect(await offered('context', 'use', '')).toEqual(['home'])
  })

  test('prints nothing for an unreachable mesh or invalid input', async () => {
    expect(await offered('call', '--mesh', 'empty', '')).toEqual([])
    expect(await offered('call', '--mesh', '../etc', 'ten')).toEqual([])
    expect(await offered('\u0001', '--', '')).toEqual([])
  })

  test('finds the option or argument that the last word belongs to', () => {
    const program = greenroomCommand()
    const place = (...words: string[]): object => completionPosition(program, words)
    expect(place('call', '-m', 'studio', 'tenor', '')).toMatchObject({
      command: 'call',
      option: undefined,
      argument: 'function',
      before: ['tenor'],
      options: new Map([['mesh', 'studio']]),
    })
    expect(place('call', '--json', '--mesh', '')).toMatchObject({ option: 'mesh', argument: undefined })
    expect(place('ping', 'a', 'b', '')).toMatchObject({ argument: 'actor', before: ['a', 'b'] })
    expect(place('events', '--type', 'up', 'down', '')).toMatchObject({ option: 'type', argument: undefined })
    expect(place('events', '--type', 'up', '--follow', '')).toMatchObject({ option: undefined, argument: 'actor' })
    expect(place('context', 'remove', '')).toMatchObject({ command: 'context remove', argument: 'name' })
    expect(place('members', '')).toMatchObject({ argument: undefined })
  })
})
