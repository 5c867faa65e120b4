import { readFileSync } from 'node:fs'
import { readFile } from 'node:fs/promises'
import { runInThisContext } from 'node:vm'
import { expect, test } from 'vitest'
import type { TreeRow } from '../../../durable/workflow/format/tree-rows.ts'
import { type Flow, waitForActor } from '../../../index.ts'
import { DAY, declare, hang, serve, until } from './support.ts'

const ONCE = { attempts: 1 }
const SOURCE = readFileSync(import.meta.filename, 'utf8').split('\n')

/** Throws below this many frames of a package. */
const library = runInThisContext('(function dig(n) { if (n === 0) throw new Error("deep"); dig(n - 1) })', {
  filename: '/app/node_modules/library/index.js',
}) as (frames: number) => void

function helper(): void {
  library(2) // shallow
}

/** Each fails at the line that has its name as a comment. */
const FAILURES: Record<string, (flow: Flow) => Promise<unknown>> = {
  shallow: (flow) => flow.step('a', helper, ONCE),
  deep: (flow) => flow.step('a', () => library(20), ONCE), // deep
  node: (flow) => flow.step('a', () => readFile(`${import.meta.filename}.missing`), ONCE), // node
  slow: (flow) => flow.step('a', () => hang(), { ...ONCE, timeoutMs: 1 }), // slow
  large: (flow) => flow.step('a', () => 'x'.repeat(2_000_000)), // large
  quoted: (flow) => flow.step('a', () => Promise.reject(new Error('it said\n    at other.js:1:1')), ONCE), // quoted
  retried: (flow) => flow.step('a', () => library(20), { delayMs: () => DAY }), // retried
  receive: (flow) => flow.receive('a', { timeoutMs: 1 }), // receive
  async group(flow) {
    const first = flow.step('a', () => {})
    const second = flow.step('b', () => library(20), ONCE) // group
    try {
      await Promise.all([first, second])
    } finally {
      await flow.step('undo', () => {})
    }
  },
  async between(flow) {
    const text = await flow.step('a', () => '{')
    JSON.parse(text) // between
  },
  async after(flow) {
    await flow.step('a', () => {}) // after
    library(20)
  },
}

test("an error's place is the user's own line, whoever has thrown, and callers do not get it", async () => {
  const job = declare('job', (flow) => FAILURES[flow.key]!(flow))
  const { act } = await serve([job])
  for (const key of Object.keys(FAILURES)) {
    await act(() => job.get(key).start())
    expect(
      JSON.stringify(await act(() => until(job.get(key), key === 'retried' ? 'waiting' : 'failed'))),
    ).not.toContain('"place"')
    const rows = await act(async () => await (await waitForActor('a')).call('greenroom#runTree', 'job', key, true))
    const places = (rows as TreeRow[])
      .filter(({ type, error }) => type !== 'receive' && error !== undefined)
      .map(({ error }) => /\(([^(]*)\)$/.exec(error!)?.[1]?.replace(/\?[^:]*/, ''))
    const line = SOURCE.findIndex((text) => text.endsWith(`// ${key}`)) + 1
    expect([key, ...new Set(places)]).toEqual([key, `${key === 'after' ? 'after ' : ''}places.test.ts:${line}`])
  }
})
