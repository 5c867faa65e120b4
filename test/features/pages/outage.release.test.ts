import { setTimeout as delay } from 'node:timers/promises'
import { beforeEach, expect, onTestFinished, test, vi } from 'vitest'
import { ENTITY_CALL_MS } from '../../../durable/kind/protocol.ts'
import { openTestMesh } from '../../../testing/index.ts'
import { links, refuse, SWITCHED } from '../../durable/fixtures/switched-store.ts'
import { watchLeftovers } from '../../support/expect-nothing-left.ts'
import { deadline } from '../../support/headroom.ts'
import { notes } from './fixtures/notes.ts'
import { captureLog, collect, openService } from './support.ts'

vi.setConfig({ testTimeout: deadline(180_000) })

const OUTAGE_MS = 1.5 * ENTITY_CALL_MS

beforeEach(() => onTestFinished(watchLeftovers()))

test("a page outlasts a longer outage of the store than an actor's watch does", async () => {
  using _log = captureLog()
  await using mesh = await openTestMesh({ modules: [notes], store: SWITCHED })
  await using service = await openService(mesh)
  using ada = await service.join('ada')
  const note = ada.entity<typeof notes>('note', 'outage')
  const [earlier, present] = [collect(note.watch()), collect(note.presence())]
  await present.until(['ada'])

  links.set('test', { before: refuse })
  const later = collect(note.watch())
  const saved = note.with({ timeoutMs: 3 * OUTAGE_MS }).run('edit', 1)
  await delay(OUTAGE_MS)
  links.clear()

  expect(await saved).toBe(1)
  for (const watch of [earlier, later]) expect(watch.seen.at(-1)?.edits).toEqual([1])
  using bob = await service.join('bob')
  collect(bob.entity('note', 'outage').watch())
  await present.until(['ada', 'bob'])
})
