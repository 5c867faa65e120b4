import { execFileSync } from 'node:child_process'
import { expect, test } from 'vitest'

const LIST_LOADED = `
  import { registerHooks } from 'node:module'
  const loaded = []
  registerHooks({ load: (url, context, next) => (loaded.push(url), next(url, context)) })
  const { main } = await import(${JSON.stringify(import.meta.resolve('../../cli/main.ts'))})
  await main(['--help'], process)
  console.log(JSON.stringify(loaded))
`

test('--help loads neither the library nor any package but its two parsers', () => {
  const printed = execFileSync(process.execPath, ['--input-type=module', '-e', LIST_LOADED], { encoding: 'utf8' })
  const loaded = JSON.parse(printed.trimEnd().split('\n').at(-1)!) as string[]
  expect(printed).toMatch(/Inspect a mesh:[^]*\n {2}why [^]*Call and control actors:[^]*\n {2}chaos [^]*Debug actors:/)
  expect(new Set(loaded.flatMap((url) => /node_modules\/([^/]+)/.exec(url)?.[1] ?? []))).toEqual(
    new Set(['commander', 'parse-duration']),
  )
  expect(loaded.filter((url) => /\/(index\.ts$|nursery\/|commands\/)/.test(url))).toEqual([])
})
