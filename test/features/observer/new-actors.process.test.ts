import { expect, onTestFinished, test, vi } from 'vitest'
import { joinMesh, observeMesh, openNursery } from '../../../index.ts'
import { expectNothingLeft } from '../../support/expect-nothing-left.ts'
import { useRuntimeDir } from '../../support/runtime-dir.ts'
import { riser, say } from './fixtures/early-riser.ts'
import { collect } from './support/collect.ts'

useRuntimeDir()
expectNothingLeft()

test.each(['thread', 'process'] as const)(
  'a follower gets each line of an actor that starts later, from its first, once: %s',
  async (startMethod) => {
    vi.stubEnv('EARLY_RISER', '1')
    onTestFinished(() => void vi.unstubAllEnvs())
    await using _ = await joinMesh({ mesh: 'studio', name: 'home' })
    say('following')
    await using observer = await observeMesh({ mesh: 'studio' })
    await using follower = collect(observer.logs({ level: 'warn', follow: true }))
    const texts = (): string[] => follower.all.map((item) => ('text' in item ? item.text : item.type))
    await follower.until('the stream is open', () => texts().includes('following'))

    await openNursery(async (nursery) => {
      const actor = await nursery.startActor('riser', { modules: [riser], startMethod })
      await actor.call('riser#say', 'called')
      await follower.until('the line of the call', () => texts().includes('called'))
      nursery.cancel()
    })
    expect(texts()).toEqual(['following', 'loading', 'called'])
  },
)
