// released-upgrades and released-entities, in the release tier, test the same on compiled packages and in full.
import { expect, test } from 'vitest'
import { GREENROOM_VERSION } from '../../node/system/version.ts'
import { expectNothingLeft } from '../support/expect-nothing-left.ts'
import { INSTALL_MS } from '../support/installed.ts'
import { releasesSince } from '../support/released.ts'
import { useRuntimeDir } from '../support/runtime-dir.ts'
import { BankMachine } from './support/bank-machine.ts'
import { fromSources } from './support/builds.ts'

const runtime = useRuntimeDir()
expectNothingLeft()

test.each(releasesSince('0.3.0'))(
  'a host that is upgraded from %s runs its deployment from the stored code, on the stored entities',
  { timeout: INSTALL_MS },
  async (release) => {
    const host = new BankMachine(runtime.path, await fromSources(release))
    const order = { key: 'ada', id: 'order-1' }
    {
      await using _root = await host.up('alpha')
      await host.greenroom('deploy', 'bank.js', '--on', 'alpha', ...host.noTrial)
      expect(await host.call('account#deposit', order, 5)).toBe(5)
    }
    host.install(await fromSources())
    host.writeBank('never deployed')

    await using _root = await host.up('alpha')
    await host.untilRunning()
    expect(await host.call('bank#about')).toEqual({ edition: 'one', release: GREENROOM_VERSION })
    expect(await host.call('account#deposit', order, 5)).toBe(5)
    expect(await host.call('account#deposit', 'ada', 2)).toBe(7)
  },
)
