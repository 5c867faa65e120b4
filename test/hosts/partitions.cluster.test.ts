import { describe, test } from 'vitest'
import { expectNothingLeft } from '../support/expect-nothing-left.ts'
import { deadline } from '../support/headroom.ts'
import { useRuntimeDir } from '../support/runtime-dir.ts'
import { expectAgreement } from './support/agreement.ts'
import { whyNoNetwork } from './support/network.ts'
import { APART_MS, expectHealed, startHosts, TEST_MS } from './support/partitions.ts'

const reason = whyNoNetwork()

describe.skipIf(reason !== undefined)(`a network partition${reason === undefined ? '' : `: ${reason}`}`, () => {
  const runtime = useRuntimeDir()
  expectNothingLeft()

  test(
    'of two hosts from three leaves only the three with an arbiter, until it heals',
    { timeout: deadline(TEST_MS) },
    async () => {
      await using hosts = await startHosts(5, runtime.path)
      const { network, members } = hosts
      network.split(network.hosts.slice(0, 2), network.hosts.slice(2))
      await Promise.all([
        expectAgreement(members.slice(0, 2), ['h1', 'h2'], APART_MS, 'none'),
        expectAgreement(members.slice(2), ['h3', 'h4', 'h5'], APART_MS),
      ])
      await expectHealed(hosts)
    },
  )
})
