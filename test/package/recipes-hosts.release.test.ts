// The hosts of examples/deploy, with the web service of docs/recipes: the systemd unit, Compose and Kubernetes.
import { randomBytes } from 'node:crypto'
import { rm, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { whyNoNetwork } from '../hosts/support/network.ts'
import { eventually } from '../support/eventually.ts'
import { expectNothingLeft } from '../support/expect-nothing-left.ts'
import { fixtureSource } from '../support/fixture-source.ts'
import { INSTALL_MS } from '../support/installed.ts'
import { pollSlowly } from '../support/poll-slowly.ts'
import { whyNoPostgres } from '../support/postgres.ts'
import { composeService, pod, ServiceHost, STEP_MS } from './support/host-files.ts'
import { DEPLOY, Laptop, newRecipeProject, NO_TRIAL } from './support/recipes.ts'

const reason = whyNoNetwork() ?? whyNoPostgres()
const NODE = '302 https://nodejs.org'
const STUBBORN = fixtureSource(new URL('fixtures/stubborn.ts', import.meta.url))

describe.skipIf(reason !== undefined)(
  `the hosts of the recipes${reason === undefined ? '' : `: ${reason}`}`,
  { timeout: INSTALL_MS },
  () => {
    let project: string
    beforeAll(async () => {
      project = await newRecipeProject()
    }, INSTALL_MS)
    afterAll(async () => await rm(project, { recursive: true, force: true }))
    expectNothingLeft(10_000)

    /** The second host must come back from its own volume, while the first is down. */
    async function expectDrainAndRestart(laptop: Laptop, first: ServiceHost, second: ServiceHost): Promise<void> {
      await laptop.stopDuringRequest(second, '/go/node', 'https://nodejs.org')
      expect(await laptop.get(first.host, '/go/node')).toBe(NODE)
      await first.stop()
      await second.start()
      await laptop.untilAnswer(second.host, '/go/node', NODE)
      expect(await second.run('greenroom health --mesh studio')).toContain('answers in')
      await second.stop()
    }

    test('the hosts of the systemd unit drain, and keep their deployment', async () => {
      const laptop = new Laptop(project, 2)
      await using database = await laptop.startDatabase()
      const [alpha, beta] = await laptop.startUnits(database.url)
      await laptop.asWritten(DEPLOY + NO_TRIAL)
      await expectDrainAndRestart(laptop, alpha, beta)
    })

    test('the containers of the Compose file drain, and keep their deployment', async () => {
      const laptop = new Laptop(project, 2)
      await using database = await laptop.startDatabase()
      const container = (index: number, name: string): ServiceHost =>
        new ServiceHost(laptop.machines, index, name, project, () =>
          composeService(name, { GREENROOM_STORE: database.url }),
        )
      const [alpha, beta] = [container(1, 'alpha'), container(2, 'beta')]
      laptop.machines.network.name(beta.host, 'alpha', [alpha.host.address])
      await alpha.start()
      await beta.run(`echo '${await alpha.run('greenroom invite --uses 1')}' | greenroom join -`)
      await beta.start()
      await expect(beta.startTwin(laptop.host)).rejects.toThrow('give each container its own volume')
      await laptop.joinMeshOf(alpha)
      await laptop.asWritten(DEPLOY + NO_TRIAL)
      await expectDrainAndRestart(laptop, alpha, beta)
    })

    test('the pods of the manifest meet by their secret, drain, and keep their deployment', async () => {
      const laptop = new Laptop(project, 2)
      await using database = await laptop.startDatabase()
      const secret = `${randomBytes(32).toString('hex')}\n`
      const pods = [1, 2].map(
        (index) =>
          new ServiceHost(laptop.machines, index, `host-${index - 1}`, project, () =>
            pod({ GREENROOM_STORE: database.url }),
          ),
      )
      const [first, second] = pods as [ServiceHost, ServiceHost]
      for (const one of pods) {
        one.put('secret', secret)
        laptop.machines.network.name(one.host, 'hosts', [first.host.address, second.host.address])
      }
      await Promise.all(pods.map(async (one) => await one.start()))
      await pollSlowly('they meet', async () => (await first.run('greenroom members')).includes('host-1'), STEP_MS)
      // A CI machine has only the secret and the service's name, so it knows no address that could be outdated.
      laptop.machines.network.name(laptop.host, 'hosts', [first.host.address, second.host.address])
      const file = join(first.settings, 'secret')
      await laptop.asWritten(DEPLOY + NO_TRIAL, { GREENROOM_SECRET_FILE: file, GREENROOM_JOIN: 'hosts:4001' })
      await second.stop()
      const started = second.start()
      const probe = `node -e "fetch('http://${second.host.address}:9464/readyz').then(({ status }) => console.log(status), () => {})"`
      await eventually('the pod is ready', async () => (await laptop.run(probe)) === '200', STEP_MS)
      expect(await laptop.get(second.host, '/healthz')).toMatch(/^200/)
      await started
      await expectDrainAndRestart(laptop, first, second)
    })

    test('a host stops within twice the drain and 15 s, although its deployments never finish', async () => {
      // Twice this is longer than a folder's drain and its 10 s after SIGTERM.
      const DRAIN_MS = 12_000
      const laptop = new Laptop(project, 1)
      const alpha = await laptop.startUnit()
      await writeFile(join(project, 'stubborn.ts'), STUBBORN)
      const flags = `--on alpha --drain ${DRAIN_MS}ms${NO_TRIAL}`
      await laptop.run(`greenroom deploy . --command 'node stubborn.ts' --port 3000 ${flags}`)
      await laptop.run(`greenroom deploy stubborn.ts --main serve --port 3001 ${flags}`)
      await eventually('both have a request', () => alpha.output.match(/in flight/g)?.length === 2, STEP_MS)
      const began = performance.now()
      await alpha.stop()
      const tookMs = performance.now() - began
      expect(tookMs).toBeGreaterThan(2 * DRAIN_MS - 1_000)
      expect(tookMs).toBeLessThan(2 * DRAIN_MS + 15_000)
    })
  },
)
