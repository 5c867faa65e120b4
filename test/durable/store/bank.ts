// A root with two replicas of the kind `account`, both named bank. Its argument is their start method.
import { entity, expose, openNursery, run, type Self, sleep } from '../../../index.ts'

function deposit(self: Self<{ cents: number }>, cents: number): number {
  self.state.cents += cents
  return self.state.cents
}

export const accounts = entity(import.meta, 'account', { deposit }, { initial: () => ({ cents: 0 }) })
export const tools = expose(import.meta, { echo: (value: unknown) => value }, 'tools')

if (import.meta.main) {
  const startMethod = process.argv[2] === 'thread' ? 'thread' : 'process'
  await run(
    () =>
      openNursery(async (nursery) => {
        const start = async () => await nursery.startActor('bank', { modules: [accounts, tools], startMethod })
        await Promise.all([start(), start()])
        console.log('the banks are open')
        await sleep(600_000)
      }),
    { name: 'owner', profile: 'lan' },
  )
}
