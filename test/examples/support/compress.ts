import { createHash, randomBytes } from 'node:crypto'
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { gunzipSync } from 'node:zlib'
import { expect, onTestFinished } from 'vitest'
import type { Stage } from './company.ts'

const LIMIT_MS = 55_000
const FILES = 600

/** Loses one of two hosts while both compress, and checks every output file against its input. */
export async function compressFolder(stage: Stage): Promise<void> {
  const folder = mkdtempSync(join(tmpdir(), 'greenroom-compress-'))
  onTestFinished(() => rmSync(folder, { recursive: true }))
  const [from, to] = [join(folder, 'in'), join(folder, 'out')]
  mkdirSync(join(from, 'Zoë B'), { recursive: true })
  const files = Array.from({ length: FILES }, (_, i) => ({
    name: `Zoë B/${1_000 + i}.txt`,
    text: randomBytes(i * 50).toString('hex'),
  }))
  for (const { name, text } of files) writeFileSync(join(from, name), text)

  await using kept = await stage.start('compress', ['host'], 0)
  await using lost = await stage.start('compress', ['host'], 1)
  for (const host of [kept, lost]) await host.waitForLine('waiting for work', LIMIT_MS)
  await using job = await stage.start('compress', [from, to, '--on', 'host'], 2)
  await job.waitForLine(/hosts: 2$/, LIMIT_MS)
  stage.lose(lost, 1)
  expect(await job.waitForExit(LIMIT_MS)).toEqual({ code: 0, signal: null })
  expect(job.stdout.at(-2)).toMatch(/^\[#{30}\] 600\/600 files, workers: \d+, hosts: 1$/)

  for (const { name, text } of files) expect(gunzipSync(readFileSync(join(to, `${name}.gz`))).toString()).toBe(text)
  const sums = files.map(({ name, text }) => `${createHash('sha256').update(text).digest('hex')}  ${name}\n`)
  expect(readFileSync(join(to, 'SHA256SUMS'), 'utf8')).toBe(sums.join(''))
  kept.kill('SIGTERM')
  await kept.waitForExit(LIMIT_MS)
}
