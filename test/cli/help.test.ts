import { expect, test } from 'vitest'
import { greenroomInProcess } from './support/greenroom.ts'

async function offered(...words: string[]): Promise<string[]> {
  const { stdout } = await greenroomInProcess('complete', '--', ...words)
  return stdout.split('\n').map((line) => line.split('\t')[0]!)
}

test('--help begins with the subcommands that a newcomer needs, and fits into 80 columns', async () => {
  const { stdout } = await greenroomInProcess('--help')
  const names = stdout.match(/(?<=^ {2})[a-z]+/gm)!
  expect(names.slice(0, 9)).toEqual(['up', 'install', 'invite', 'join', 'run', 'deploy', 'watch', 'logs', 'doctor'])
  expect(names).toEqual(await offered(''))
  expect(stdout.split('\n').filter((line) => line.length > 80)).toEqual([])
})

test.each(['ship', 'rtt'])('%s is not offered, and still has its help', async (name) => {
  expect(await offered('')).not.toContain(name)
  expect((await greenroomInProcess('help', name)).stdout).toContain(`Usage: greenroom ${name} `)
})

test.each(['ban', 'revoke'])('%s offers --reason instead of --why, and refuses both at once', async (name) => {
  const { stdout } = await greenroomInProcess('help', name)
  expect(stdout).toContain('--reason <words>')
  expect(stdout).not.toContain('--why')
  expect(await offered(name, '--rea')).toEqual(['--reason'])
  expect(await offered(name, '--')).not.toContain('--why')
  const both = await greenroomInProcess(name, 'somebody', '--why', 'a', '--reason', 'b')
  expect(both).toMatchObject({ code: 2, stderr: expect.stringContaining('cannot be used with') as string })
})
