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

test.each(['ship --list main.ts', 'rtt', 'ban somebody --why stolen', 'revoke somebody --why unpaid'])(
  "'%s' is refused as unknown",
  async (line) => {
    const refused = await greenroomInProcess(...line.split(' '))
    expect(refused).toMatchObject({ code: 2, stderr: expect.stringContaining('unknown') as string })
  },
)
