import { writeFile } from 'node:fs/promises'
import { setImmediate as nextTurn } from 'node:timers/promises'
import { expect, test } from 'vitest'
import { currentLedger } from '../../../discovery/admission/ledger-keeper.ts'
import { meshPaths } from '../../../discovery/admission/mesh-paths.ts'
import { findActor, waitForActor } from '../../../index.ts'
import { banMember, rotateSecret, unbanMember } from '../../../admin.ts'
import { discovery } from '../../../observe.ts'
import { cutOff, openTestMesh, type TestActor, type TestMesh } from '../../../testing/index.ts'
import { eventually } from '../../support/eventually.ts'
import { expectNothingLeft } from '../../support/expect-nothing-left.ts'
import { deadline } from '../../support/headroom.ts'
import { within } from '../../support/within.ts'

expectNothingLeft()

test('another root reports a ban, an unban and a rotation with their author', async () => {
  await using mesh = await openTestMesh({ mesh: 'studio' })
  const [operator, witness] = [await mesh.startActor('operator'), await mesh.startActor('witness')]
  const { id } = await mesh.startActor('suspect')
  const heard = witness.act(async () => {
    const events = []
    for await (const event of discovery.events()) {
      if (['banned', 'unbanned', 'rotated'].includes(event.type)) events.push(event)
      if (event.type === 'unbanned') break
    }
    return events
  })
  await operator.act(async () => {
    for (const name of ['witness', 'suspect']) await waitForActor(name)
    await banMember(id)
    await unbanMember(id)
  })
  const by = { id: operator.id, name: 'operator' }
  expect(await within('the events', heard)).toMatchObject(
    ['banned', 'rotated', 'unbanned'].map((type) => ({ type, by })),
  )
})

/** Collects the bans and rotations that a root reports, until it reports an unban. */
function followChanges(root: TestActor): { readonly changes: string[]; readonly ended: Promise<void> } {
  const changes: string[] = []
  const ended = root.act(async () => {
    for await (const event of discovery.events()) {
      if (event.type === 'unbanned') return
      if (event.type === 'banned' || event.type === 'rotated') changes.push(`${event.type} by ${event.by.name}`)
    }
  })
  return { changes, ended }
}

/** The operator and the witness share a machine, and so its files. */
async function startRoots(mesh: TestMesh) {
  const operator = await mesh.startActor('operator', { machine: 'shared' })
  const witness = await mesh.startActor('witness', { machine: 'shared' })
  const [suspect, other] = [await mesh.startActor('suspect'), await mesh.startActor('other')]
  await witness.act(() => Promise.all([waitForActor('suspect'), waitForActor('other')]))
  return { operator, witness, suspect, other }
}

// A root reads its machine's files whenever it saves them, which can be before the change arrives over the network.
test.each([
  ['', async () => {}],
  [', although its own save fails', async () => await writeFile(meshPaths('studio').membership, 'damaged')],
])("a root enforces and reports once what it first finds in its machine's files%s", async (_, damage) => {
  await using mesh = await openTestMesh({ mesh: 'studio' })
  const { operator, witness, suspect, other } = await startRoots(mesh)
  const [made, heard] = [followChanges(operator), followChanges(witness)]
  const announced: Promise<unknown>[] = []
  {
    using _partition = cutOff(operator)
    announced.push(operator.act(() => banMember(suspect.id)))
    await eventually('the operator has saved both', () => made.changes.length === 2)
    await witness.act(damage)
    announced.push(witness.act(() => banMember(other.id)))
    await eventually('the witness has saved its own ban', () => heard.changes.includes('banned by witness'))
    expect(await witness.act(() => findActor('suspect'))).toBeUndefined()
  }
  await Promise.all(announced)
  await operator.act(() => unbanMember(suspect.id))
  await within('the unban', Promise.all([made.ended, heard.ended]))
  const all = ['banned by operator', 'banned by witness', 'rotated by operator', 'rotated by witness']
  expect([made.changes.toSorted(), heard.changes.toSorted()]).toEqual([all, all])
})

test('a root reports a rotation that a save has just read, although it bans a member before that save ends', async () => {
  await using mesh = await openTestMesh({ mesh: 'studio' })
  const { operator, witness, suspect, other } = await startRoots(mesh)
  const [made, heard] = [followChanges(operator), followChanges(witness)]
  const announced: Promise<unknown>[] = []
  {
    using _partition = cutOff(operator)
    const banOnceRead = async () => {
      const { ledger } = currentLedger()
      const end = performance.now() + deadline(5_000)
      // The save's write takes several turns, so this finds it between its read and its end.
      while (ledger.rotation === undefined && performance.now() < end) await nextTurn()
      await banMember(other.id)
    }
    announced.push(witness.act(banOnceRead))
    announced.push(operator.act(() => rotateSecret()))
    await eventually('the operator has saved it', () => made.changes.length === 1)
    announced.push(witness.act(() => banMember(suspect.id)))
    await eventually('the witness has saved both', () => heard.changes.filter((c) => c.startsWith('ban')).length === 2)
  }
  await Promise.all(announced)
  await witness.act(() => unbanMember(suspect.id))
  await within('the unban', Promise.all([made.ended, heard.ended]))
  expect(heard.changes.toSorted()).toEqual([
    'banned by witness',
    'banned by witness',
    'rotated by operator',
    'rotated by witness',
    'rotated by witness',
  ])
})
