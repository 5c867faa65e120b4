import { expect, test } from 'vitest'
import { invite, NotGranted, run } from '../../../index.ts'
import { joinMesh } from '../../../web/index.ts'
import { useRuntimeDir } from '../../support/runtime-dir.ts'
import { declareBookings, set } from './support.ts'

useRuntimeDir()

test('an invited page queries whole states, with the right to list', async () => {
  const bookings = declareBookings()
  const main = async (): Promise<void> => {
    await bookings.get('a').run(set, { at: new Date(5) })
    using page = await joinMesh(await invite('hotel', { can: ['call booking#$list'] }))
    const ofPage = page.entities('booking')
    const found = await Array.fromAsync(ofPage.list({ where: { at: { gt: new Date(4) } } }))
    expect([found, await ofPage.count()]).toMatchObject([[{ key: 'a', state: { at: new Date(5) } }], 1])
    await expect(ofPage.with({ signal: AbortSignal.abort(new Error('left')) }).count()).rejects.toThrow('left')

    using caller = await joinMesh(await invite('hotel', { can: ['call booking#set'] }))
    await expect(caller.entities('booking').count()).rejects.toThrow(NotGranted)
  }
  await run(main, {
    mesh: 'hotel',
    store: 'memory:',
    modules: [bookings],
    gateway: 'ws://127.0.0.1:0',
    logLevel: 'error',
  })
})
