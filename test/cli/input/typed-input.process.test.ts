import { execFile, spawn } from 'node:child_process'
import { once } from 'node:events'
import { fileURLToPath } from 'node:url'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { expose, type JoinedMesh, joinMesh, sleep } from '../../../index.ts'
import { deadline } from '../../support/headroom.ts'
import { makeRuntimeDir } from '../../support/runtime-dir.ts'

const command = fileURLToPath(new URL('../../../cli/index.ts', import.meta.url))

const utf16 = (text: string): Buffer => Buffer.from(`\uFEFF${text}`, 'utf16le')

describe('the command in a mesh', () => {
  const mirror = expose(
    import.meta,
    {
      écho: (value: unknown) => value,
      async *once(value: unknown) {
        yield value
        await sleep(600_000)
      },
    },
    'mirror',
  )
  let runtime: Disposable
  let mesh: JoinedMesh
  beforeAll(async () => {
    runtime = makeRuntimeDir()
    mesh = await joinMesh({ mesh: 'default', name: 'señal', tags: ['größe'], modules: [mirror] })
  })
  afterAll(async () => {
    await mesh.leave()
    runtime[Symbol.dispose]()
  })

  /** Everything that a shell line prints; `args` follows the name of the command. */
  const printed = async (args: string, input: Buffer | string = ''): Promise<string> =>
    await new Promise((resolve, reject) => {
      const words = ['-c', `"$0" "$1" ${args}`, process.execPath, command]
      const child = execFile('sh', words, { timeout: deadline(20_000) }, (error, stdout, stderr) =>
        error?.killed === true ? reject(error) : resolve(stdout + stderr),
      )
      child.stdin!.end(input)
    })

  test('call reads UTF-16, refuses Latin-1, and writes text to a pipe unchanged', async () => {
    const text = 'größe\t\u001B[1m4\r\n'
    expect(await printed('call señal mirror#écho -', utf16(JSON.stringify(text)).swap16())).toBe(text)
    expect(await printed('call señal mirror#écho -', Buffer.from('"größe"', 'latin1'))).toContain('not valid UTF-8')
  })

  test('a 128-bit integer arrives whole, and names match in either normalisation', async () => {
    const id = 2n ** 127n + 1n
    expect(await printed(`call señal mirror#écho ${id} --json`.normalize('NFD'))).toBe(`"${id}"\n`)
    expect(await printed("actors --where 'tag=größe, name=señ*'".normalize('NFD'))).toContain('señal (')
  })

  test('a quiet command ends when its pipe is closed', async () => {
    expect(await printed('events -f -n 1 | head -1')).toMatch(/^.+\n$/)
    expect(await printed('stream señal mirror#once - | head -1', '"a\\tb"')).toBe('a\tb\n')
  })

  test('a quiet command ends when its socket is closed', async ({ onTestFinished }) => {
    const child = spawn(process.execPath, [command, 'stream', 'señal', 'mirror#once', '1'])
    onTestFinished(() => void child.kill())
    await once(child.stdout, 'data')
    child.stdout.destroy()
    expect(await once(child, 'exit')).toEqual([0, null])
  })
})
