import { afterAll, beforeAll, expect, test } from 'vitest'
import { greenroomInProcess, type Ran, startInProcess } from '../../cli/support/greenroom.ts'
import { type Program, startProgram } from '../../support/program.ts'
import { QUIET } from '../../support/quiet.ts'
import { makeRuntimeDir, type RuntimeDir } from '../../support/runtime-dir.ts'

let runtime: RuntimeDir
let owner: Program

beforeAll(async () => {
  runtime = makeRuntimeDir()
  owner = await startProgram(new URL('./bank.ts', import.meta.url), {
    args: ['thread'],
    env: { GREENROOM_MESH: 'shop' },
  })
  await owner.waitForLine('the banks are open', 20_000)
})

afterAll(async () => {
  owner.kill('SIGTERM')
  await owner.waitForExit()
  runtime[Symbol.dispose]()
})

const greenroom = async (...args: string[]): Promise<Ran> => await greenroomInProcess(...args, '--mesh', 'shop')
const deposit = async (key: string): Promise<Ran> => await greenroom('call', 'bank', 'account#deposit', key, '5')

test('call takes a key as the text typed or as a JSON string, at any replica of that name', async () => {
  const keys = ['007', '12345678901234567890', '1e3', '[1]', 'true']
  for (const key of keys) expect(await deposit(key)).toEqual({ code: 0, stdout: '5', stderr: QUIET })
  expect((await deposit('"1e3"')).stdout).toBe('10')
  const listed = await greenroom('stream', 'bank', 'account#$list', '{"after":"0"}', '-n', '4', '--json')
  const rows = listed.stdout.split('\n').map((line): unknown => JSON.parse(line))
  expect(rows).toEqual(keys.slice(0, 4).map((key) => ({ key, state: { cents: key === '1e3' ? 10 : 5 } })))
})

test('a call with an id commits once, a misspelt id not at all, and $watch and $read show it', async () => {
  await using watching = startInProcess('stream', 'bank', 'account#$watch', 'ada', '--mesh', 'shop')
  await watching.waitForLine('{ cents: 0 }')
  expect(await deposit('{"key":"ada","Id":"a"}')).toMatchObject({ code: 5, stderr: expect.stringContaining("'Id'") })
  expect((await deposit('{"key":"ada","id":"a"}')).stdout).toBe('5')
  expect((await deposit('{"key":"ada","id":"a"}')).stdout).toBe('5')
  await watching.waitForLine('{ cents: 5 }')
  expect(await greenroom('call', 'bank', 'account#$read', 'ada')).toMatchObject({ code: 0, stdout: '{ cents: 5 }' })
})

test('the first argument of any other function must be JSON, unless there is no such function', async () => {
  const actors = JSON.parse((await greenroom('actors', '--json')).stdout) as { id: string; name: string }[]
  const { id } = actors.find(({ name }) => name === 'bank')!
  expect(await greenroom('call', id, 'tools#echo', '1e3')).toMatchObject({ code: 0, stdout: '1000' })
  expect(await greenroom('call', id, 'tools#echo', 'ada')).toMatchObject({
    code: 2,
    stderr: expect.stringContaining('argument 1 is not valid JSON'),
  })
  expect(await greenroom('call', id, 'acount#deposit', 'ada', '5')).toMatchObject({
    code: 4,
    stderr: expect.stringContaining('it exposes account#deposit'),
  })
})
