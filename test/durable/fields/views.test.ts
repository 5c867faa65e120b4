import { expect, test } from 'vitest'
import { declare, serve as serveRuns } from '../workflow/support.ts'
import { type Booking, declareBookings, keysOf, serve } from './support.ts'

interface Invoice {
  owner: string
  status: string
  paidAt: Date | null
  lines: { cents: number }[]
  note?: string
  lineCount?: number
}

const PAID = 'paid'
const REFUSED = 'refused'
const initial = (): Invoice => ({ owner: '', status: 'open', paidAt: null, lines: [] })
const fields = ({ owner, status, paidAt, lines, note, lineCount }: Invoice) => ({
  isAdas: owner === 'ada',
  isVoid: status === 'void',
  isSettled: status === PAID,
  paid: paidAt !== null,
  paidAt,
  isAdasPaid: owner === 'ada' && paidAt !== null,
  cents: lines?.reduce((sum, line) => sum + line.cents, 0) ?? 0,
  size: lines?.length ?? lineCount,
  hasNote: note !== undefined,
  note,
})
const INVOICES: Partial<Invoice>[] = [
  { owner: 'bob', lines: [{ cents: 5 }] },
  { owner: 'ada', status: PAID, paidAt: new Date(1), note: 'thanks' },
  { owner: 'ada', lines: [{ cents: 7 }] },
  { owner: 'cy' },
]

async function serveInvoices(view: (invoice: Invoice, user: string) => unknown) {
  const invoices = declareBookings({ initial, fields, view, allow: () => true } as never)
  const { mesh, put } = await serve(invoices, 'memory:')
  for (const [at, invoice] of INVOICES.entries()) await put(String(at), invoice)
  const ask = async (query: () => Promise<unknown>) => await mesh.actAs('ada', query).catch(refusalOf)
  return { invoices, ask }
}

function refusalOf(error: Error): unknown {
  return error.message.includes('publicFields') ? REFUSED : error
}

test.each<[string, (invoice: Invoice, user: string) => unknown, [Booking, unknown][]]>([
  [
    'drops a property',
    ({ paidAt: _, ...rest }) => rest,
    [
      [{ paid: false }, REFUSED],
      [{ paidAt: { not: null } }, REFUSED],
      [{ isAdasPaid: true }, REFUSED],
      [{ isAdas: true }, 2],
      [{ isVoid: true }, 0],
      [{ isSettled: true }, 1],
      [{ hasNote: false }, 3],
      [{ note: null }, 3],
      [{ cents: 7 }, 1],
    ],
  ],
  [
    'picks and computes properties',
    ({ owner, lines }) => Object.freeze({ owner, lineCount: lines.length }),
    [
      [{ isSettled: true }, REFUSED],
      [{ hasNote: true }, REFUSED],
      [{ cents: 0 }, REFUSED],
      [{ size: 1 }, 2],
      [{ isAdas: false }, 2],
    ],
  ],
  [
    'drops a nested property',
    (invoice) => ({ ...invoice, lines: invoice.lines.map(() => ({})) }),
    [
      [{ cents: 7 }, REFUSED],
      [{ size: 1 }, 2],
    ],
  ],
  [
    'shows more to the owner',
    (invoice, user) => (invoice.owner === user ? invoice : { owner: invoice.owner }),
    [
      [{ paid: true }, REFUSED],
      [{ isSettled: false }, REFUSED],
      [{ note: 'thanks' }, 1],
    ],
  ],
])("a user's count is right or refused under a view that %s", async (_, view, expected) => {
  const { invoices, ask } = await serveInvoices(view)
  const counts = expected.map(async ([where]) => [where, await ask(() => invoices.count({ where }))])
  expect(await Promise.all(counts)).toEqual(expected)
})

test('a refusal depends neither on the hidden value nor on the first row', async () => {
  const { invoices, ask } = await serveInvoices(({ owner, note }, user) =>
    owner === user ? { owner, note } : { owner },
  )
  for (const prefix of ['0', '1', '2']) {
    expect(await ask(() => invoices.count({ prefix, where: { paid: true } }))).toBe(REFUSED)
    expect(await ask(() => keysOf(invoices.list({ prefix, orderBy: { paidAt: 'asc' } })))).toBe(REFUSED)
  }
  expect(await ask(() => keysOf(invoices.list({ where: { note: null }, limit: 1 })))).toEqual(['0'])
})

test.each<[string, object, unknown[]]>([
  ['no view', {}, [1, 1, 2]],
  ["a view with 'user'", { view: ({ status, user }: Booking) => ({ status, user }) }, [1, REFUSED, REFUSED]],
  ['a view without it', { view: ({ status }: Booking) => ({ status }) }, [REFUSED, REFUSED, REFUSED]],
  ['public fields', { view: () => ({}), publicFields: ['user', 'month'] }, [1, 1, REFUSED]],
  ['no view and no public field', { publicFields: [] }, [1, REFUSED, REFUSED]],
])("a user's count of runs is right or refused with %s", async (_, options, expected) => {
  const report = declare('report', (_flow, month: string) => month.length, {
    allow: () => true,
    fields: ({ args: [month] }) => ({ month }),
    ...options,
  })
  const { mesh, act } = await serveRuns([report])
  await act(() => report.get('1').start('may'))
  await mesh.actAs('ada', () => report.get('2').start('june'))
  const filters: object[] = [{ user: 'ada' }, { month: 'may' }, { ticket: { not: -1 } }]
  const counts = filters.map((where) => mesh.actAs('ada', () => report.count({ where })).catch(refusalOf))
  expect(await Promise.all(counts)).toEqual(expected)
})
