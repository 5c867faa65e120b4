// Stand-in portals, because real roots cannot be made to join between two requests of an observer.
import { expect, test } from 'vitest'
import { ActorDied, sleep } from '../../../index.ts'
import { followMesh } from '../../../nursery/observe/follow-mesh.ts'
import { ObserverConnection } from '../../../nursery/observe/observer-connection.ts'
import type { Portal } from '../../../rpc/caller/portal.ts'
import type { Target } from '../../../rpc/caller/target.ts'
import { within } from '../../support/within.ts'

const root = (name: string): Target & { parent: null } => ({ name, id: name, addresses: [], parent: null })

test('an observer follows a root that joins while it switches to another gate', async () => {
  let members = [root('first'), root('second')]
  const listed = Promise.withResolvers<void>()
  const portal = (target: Target): Portal =>
    ({
      async call() {
        listed.resolve()
        return { members, next: null }
      },
      async *stream(_: string, { discovery }: { discovery: boolean }) {
        if (discovery && target.name === 'second') members = [root('second'), root('late')]
        yield []
        if (target.name === 'late') yield [{ missed: 1 }]
        if (discovery && target.name === 'first') {
          await listed.promise
          throw new ActorDied(target, 'it was killed')
        }
        await sleep(60_000)
      },
    }) as unknown as Portal
  const connection = new ObserverConnection({
    mesh: 'studio',
    self: root('observer'),
    gate: root('first'),
    others: members.slice(1),
    portal,
    close: async () => {},
  })
  const request = { events: true, level: 'silent', discovery: false, recent: 0, timeoutMs: 1, follow: true } as const
  const sources = followMesh(connection, request, (followed) => ('gap' in followed ? followed.gap.actor : undefined))
  try {
    expect((await within('an item of the late root', sources.next())).value).toEqual({ name: 'late', id: 'late' })
  } finally {
    await sources.return()
    await connection.close()
  }
})
