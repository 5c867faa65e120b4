// Drives a site that has the workflow and the route of examples/recipes/next.
import { readFile, writeFile } from 'node:fs/promises'
import { expect } from 'vitest'
import { deadline } from '../../support/headroom.ts'

export const patiently = { timeout: deadline(45_000), interval: 100 }
/** The log's line after a reload. */
export const REPLACED = "replaced the served 'report'"

export async function replaceIn(file: string, from: string, to: string): Promise<void> {
  const text = await readFile(file, 'utf8')
  expect(text).toContain(from)
  await writeFile(file, text.replace(from, to))
}

export async function untilReport(site: string, id: string, state: object): Promise<void> {
  await expect.poll(async () => await (await fetch(`${site}/reports/${id}`)).json(), patiently).toMatchObject(state)
}

/** Waits for the site first. */
export async function startReport(site: string, id: string): Promise<void> {
  await untilReport(site, id, { status: 'new' })
  const response = await fetch(`${site}/reports/${id}`, {
    method: 'POST',
    headers: { 'content-type': 'application/json' },
  })
  expect(await response.text()).toBe('true')
}

/** Edits the workflow during a run. That run must end, and a later one must use the new code. */
export async function playReload(site: string, file: string, log: readonly string[]): Promise<void> {
  const replacements = (): number => log.filter((line) => line.includes(REPLACED)).length
  await startReport(site, 'open')
  const before = replacements()
  await replaceIn(file, '`page ', '`sheet ')
  await expect
    .poll(() => untilReport(site, 'open', { status: 'done' }).then(replacements), patiently)
    .toBeGreaterThan(before)
  await startReport(site, 'edited')
  await untilReport(site, 'edited', { status: 'done', shown: 'sheet 3 of 3' })
}
