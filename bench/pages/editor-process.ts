// One user's page that edits: node editor-process.ts <url>
import { randomUUID } from 'node:crypto'
import { createRequire } from 'node:module'
import type * as Web from '../../web/index.ts'
import type { lists } from './lists.ts'
import { serveParent } from './remote.ts'
import { timeBurst } from './workload.ts'

/** Their view has 165 kB. */
const ITEMS = 4_110

const { joinMesh } = createRequire(import.meta.url)('greenroom/web') as typeof Web
const mesh = await joinMesh({ url: `${process.argv[2]}?user=editor` })
const counted = mesh.entity<typeof lists>('list', 'of a page')
const long = mesh.entity<typeof lists>('list', 'long')

const functions = {
  burst: async (): Promise<number> => await timeBurst(() => counted.run('count')),

  async watchLongList(): Promise<void> {
    const texts = Array.from({ length: ITEMS }, () => randomUUID())
    await long.run('fill', texts)
    await long.watch().next()
  },

  /** Each call resolves only when the watch has its change. */
  async tick(times: number): Promise<void> {
    for (let n = 0; n < times; n++) await long.run('tick', Math.floor((n * ITEMS) / times))
  },
}

export type Editor = typeof functions

await serveParent(functions)
mesh.close()
