import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test, vi } from 'vitest'
import { pack, toBytes } from '../../../durable/store/format.ts'
import { greenroom } from '../../cli/support/greenroom.ts'
import { startPostgres, whyNoPostgres } from '../../support/postgres.ts'
import { useRuntimeDir } from '../../support/runtime-dir.ts'

const runtime = useRuntimeDir()

test.skipIf(whyNoPostgres())(
  'a round trip from SQLite to PostgreSQL and back keeps every value and timer',
  async () => {
    await using postgres = await startPostgres({ fsync: false })
    const cycle: unknown[] = [new Map([[1n, new Date(5)]]), -0, Buffer.from([0, 255])]
    cycle.push(cycle)
    const stateBytes = Buffer.from(toBytes(pack(cycle, 'state'))).toString('base64')
    const place = { kind: 'cart', key: 'é/\0\n' }
    const text = [
      { format: 'greenroom-entities', version: 1 },
      { type: 'entity', kind: 'cart', key: '007', version: 0, state: { cents: 5 } },
      { type: 'entity', ...place, version: 2, stateBytes },
      { type: 'timer', ...place, name: 'timer:t', id: 'i', due: 1.8e12, attempts: 3, error: 'no', call: ['f', [1]] },
      { type: 'receipt', ...place, id: 'r', expires: 1.8e12, resultBytes: 'BQ==' },
      { type: 'end', entities: 2, timers: 1, receipts: 1 },
    ]
      .map((line) => `${JSON.stringify(line)}\n`)
      .join('')
    const at = (name: string | number): string => join(runtime.path, String(name))
    writeFileSync(at(0), text)
    for (const [i, url] of [`sqlite:${at('a.db')}`, await postgres.newDatabase(), `sqlite:${at('b.db')}`].entries()) {
      vi.stubEnv('GREENROOM_STORE', url)
      expect(await greenroom('entities', 'import', at(i))).toMatchObject({ code: 0 })
      expect(await greenroom('entities', 'export', at(i + 1))).toMatchObject({ code: 0 })
      expect(readFileSync(at(i + 1), 'utf8')).toBe(text)
    }
  },
)
