// The manual's own commands on machines with a real systemd, under load over HTTPS.
// Alone: four machines with their databases fill both cores, and Patroni's timeouts are real.
import assert from 'node:assert/strict'
import { setTimeout as delay } from 'node:timers/promises'
import { expect, test } from 'vitest'
import type { DoctorReport } from '../../cli/commands/doctor.ts'
import { PROXY_PATIENCE_MS } from '../../deploy/waits.ts'
import { readProjectFile } from '../docs/sources.ts'
import { deadline } from '../support/headroom.ts'
import { pollSlowly } from '../support/poll-slowly.ts'
import { DOMAIN, Load } from './support/https-load.ts'
import { prepareShop, writeEdition } from './support/machine-shop.ts'
import { Datacentre, IMAGE_MS, type SystemdMachine, whyNoSystemd } from './support/systemd-machines.ts'

const MANUAL = ['operations/hosts', 'reference/stores'].map((page) => readProjectFile(`docs/${page}.md`)).join('\n')

/** Checks that the manual has this line, and fills in the test's own names. */
function manual(line: string, names: Record<string, string> = {}): string {
  assert.ok(MANUAL.includes(`${line}\n`), `the manual does not show: ${line}`)
  return Object.entries(names).reduce((text, [from, to]) => text.replace(from, to), line)
}

interface Member {
  readonly Member: string
  readonly Role: string
  readonly State: string
}

async function cluster(machine: SystemdMachine): Promise<Member[]> {
  return JSON.parse(
    await machine.run(`${manual('sudo patronictl -c /etc/patroni/config.yml list')} --format json`),
  ) as Member[]
}

/** Returns the leader's name once all three run, and one of them is a synchronous standby. */
async function untilReplicated(machine: SystemdMachine): Promise<string> {
  const leader = async (): Promise<string | undefined> => {
    const running = (await cluster(machine)).filter(({ State }) => State === 'running' || State === 'streaming')
    assert.deepEqual(running.map(({ Role }) => Role).toSorted(), ['Leader', 'Replica', 'Sync Standby'])
    return running.find(({ Role }) => Role === 'Leader')?.Member
  }
  return (await pollSlowly('the database is replicated', leader, 180_000))!
}

/** Returns the store's URL. The leader is not the first machine, which has the proxy. */
async function setUpPatroni(machines: readonly [SystemdMachine, ...SystemdMachine[]]): Promise<string> {
  const [first] = machines
  const addresses = machines.map(({ host }) => host.address)
  await first.run(manual('(umask 077; openssl rand -hex 16 >passwords; openssl rand -hex 16 >>passwords)'))
  const certify =
    'openssl req -x509 -newkey rsa:2048 -nodes -days 3650 -subj /CN=store -keyout store.key -out store.crt -addext subjectAltName=IP:10.0.0.1,IP:10.0.0.2,IP:10.0.0.3'
  await first.run(manual(certify, { 'IP:10.0.0.1,IP:10.0.0.2,IP:10.0.0.3': `IP:${addresses.join(',IP:')}` }))
  const passwords = await first.run('cat passwords')
  const archive = await first.run('tar -c passwords store.key store.crt | base64')
  const setUp = async (machine: SystemdMachine): Promise<void> => {
    await machine.run('base64 -d | tar -x', archive)
    await machine.run(manual('sudo apt install postgresql patroni etcd-server python3-etcd'))
    const line =
      'sudo bash "$(npm root --global)/greenroom/examples/deploy/patroni.sh" passwords 10.0.0.1 10.0.0.1 10.0.0.2 10.0.0.3'
    const own = [machine.host.address, ...addresses].join(' ')
    await machine.run(
      manual(line, {
        '$(npm root --global)': '/usr/local/lib/node_modules',
        '10.0.0.1 10.0.0.1 10.0.0.2 10.0.0.3': own,
      }),
    )
  }
  for (const machine of machines) await setUp(machine)
  await pollSlowly('Patroni runs', async () => await first.run('systemctl is-active patroni'), 120_000)
  if ((await untilReplicated(first)) === first.name) {
    const standby = (await cluster(first)).find(({ Role }) => Role === 'Sync Standby')!.Member
    await first.run(
      `patronictl -c /etc/patroni/config.yml switchover --master ${first.name} --candidate ${standby} --force`,
    )
    await pollSlowly('another leads', async () => (await untilReplicated(first)) !== first.name, 180_000)
  }
  const names = { PASSWORD: passwords.split('\n')[0]!, '10.0.0.1,10.0.0.2,10.0.0.3': addresses.join() }
  const url =
    'postgres://shop:PASSWORD@10.0.0.1,10.0.0.2,10.0.0.3/shop?sslmode=verify-full&sslrootcert=/etc/ssl/store.crt'
  return manual(`GREENROOM_STORE='${url}'`, names)
}

/** Waits until the proxy has taken a lost host out of Caddy's running configuration. */
async function untilDropped(proxy: SystemdMachine, lost: SystemdMachine): Promise<void> {
  const read = `node -e "http.get('http://localhost:2019/config/', (response) => response.pipe(process.stdout))"`
  const isDropped = async (): Promise<boolean> => {
    const config = await proxy.run(read)
    return config.includes(DOMAIN) && !config.includes(`"${lost.host.address}:3000"`)
  }
  await pollSlowly(`the proxy has dropped ${lost.name}`, isDropped, 180_000)
}

test.skipIf(whyNoSystemd() !== undefined)(
  'hosts are installed, upgraded, rebooted, added and switched off under bad requests, which arrive once, and only requests in flight at a crash fail',
  { timeout: deadline(IMAGE_MS + 1_800_000) },
  async () => {
    await using centre = await Datacentre.open('alpha', 'beta', 'gamma', 'delta')
    const [alpha, beta, gamma, delta] = centre.machines as [
      SystemdMachine,
      SystemdMachine,
      SystemdMachine,
      SystemdMachine,
    ]
    const three = [alpha, beta, gamma] as const
    const project = await prepareShop(centre)
    const laptop = async (line: string, input?: string): Promise<string> => await centre.onLaptop(project, line, input)
    const unpack = async (machine: SystemdMachine): Promise<void> => {
      await machine.boot()
      await machine.installPackages('first')
    }
    await Promise.all(three.map(unpack))
    const store = await setUpPatroni(three)

    await alpha.run(manual('sudo apt install caddy'))
    await alpha.run(manual('sudo greenroom install --tag web --allow-code --proxy'))
    const invitation = await alpha.run(manual('sudo greenroom invite --uses 5 --expires 24h'))
    const joinAsHost = async (machine: SystemdMachine): Promise<string> =>
      await machine.run(manual('sudo greenroom install --tag web --allow-code --join -'), `${invitation}\n`)
    await Promise.all([joinAsHost(beta), joinAsHost(gamma), laptop(manual('greenroom join -'), `${invitation}\n`)])
    const deploy = 'greenroom deploy . --on tag=web --keep all --port 3000 --health /healthz --domain shop.example.com'
    await laptop(`export ${store}; ${manual(deploy, { 'shop.example.com': DOMAIN })} --env GREENROOM_STORE`)

    const authority = '/var/lib/caddy/.local/share/caddy'
    await pollSlowly(
      'Caddy has a certificate',
      async () => await alpha.run(`ls ${authority}/certificates/local/*/*.crt`),
      60_000,
    )
    const load = new Load(centre, alpha, await alpha.run(`cat ${authority}/pki/authorities/local/root.crt`))
    try {
      const rollOut = async (): Promise<void> => {
        for (const { name } of three) await load.untilServedBy(`${name} one`)
        writeEdition(project, 'two')
        await laptop('greenroom deploy .')
        // A crash during its trial would have reverted it.
        load.crashEdition('two')
      }
      expect.soft(await load.failuresOf(rollOut)).toEqual([])

      const spare = async ({ name }: SystemdMachine): Promise<void> => {
        load.crashEdition('two', name)
        await load.untilAllServed()
        await load.untilServedBy(`${name} two`)
      }
      const upgrade = async (): Promise<void> => {
        for (const machine of three) {
          // No instance can start while its host's package is replaced.
          await spare(machine)
          await machine.installPackages('second')
          expect(await machine.run('sudo greenroom install')).toContain('restart greenroom@default.service')
        }
        load.crashEdition('two')
      }
      expect.soft(await load.failuresOf(upgrade)).toEqual([])

      const leader = await untilReplicated(alpha)
      const [leading, following] = leader === 'beta' ? [beta, gamma] : [gamma, beta]
      const reboot = async (): Promise<void> => {
        await following.reboot()
        await load.untilServedBy(`${following.name} two`)
      }
      expect.soft(await load.failuresOf(reboot)).toEqual([])

      const addHost = async (): Promise<void> => {
        load.crashEdition('two', delta.name)
        await unpack(delta)
        await delta.run('cat >/etc/ssl/store.crt', `${await alpha.run('cat store.crt')}\n`)
        await joinAsHost(delta)
        expect(await delta.run('sudo greenroom deployments')).toMatch(/^shop +delta +\w+ +running/m)
        await load.untilServedBy('delta two')
        load.crashEdition('two')
      }
      expect.soft(await load.failuresOf(addHost)).toEqual([])

      const { findings } = JSON.parse((await alpha.attempt('sudo greenroom doctor --json')).stdout) as DoctorReport
      expect.soft(findings.filter(({ check }) => check === 'standby')).toMatchObject([{ remedy: null }])
      // It rightly reports the instances that have just crashed.
      expect
        .soft(findings.filter(({ severity, what }) => severity === 'problem' && !what.startsWith('shop ')))
        .toEqual([])

      // Nobody knows to which host a visitor moves, so any crash during a failover could excuse a lost request.
      const switchOff = async (machine: SystemdMachine): Promise<void> => {
        load.crashEdition('none')
        await load.untilAllServed()
        await load.switchOff(machine)
        await load.untilAllServed()
        load.crashEdition('two')
      }
      // The drop of delta, which reloads Caddy, then falls due during the database's failover.
      const beforeDrop = delay(PROXY_PATIENCE_MS - 5_000)
      expect.soft(await load.failuresOf(async () => await switchOff(delta))).toEqual([])
      expect(await untilReplicated(alpha)).toBe(leading.name)
      await beforeDrop
      expect.soft(await load.failuresOf(async () => await switchOff(leading))).toEqual([])
      expect.soft(await load.failuresOf(async () => await untilDropped(alpha, delta))).toEqual([])
    } finally {
      await load.stop()
    }

    const failures = load.writes.filter(({ error }) => error !== undefined)
    const bad = `${load.badRequests.length} bad requests, ${load.arrivals.length} arrivals, ${load.crashes().length} crashes`
    // `annotate` throws after a soft failure, which would skip the checks below.
    console.log(`${load.writes.length} writes, of which ${failures.length} have failed; ${bad}`)
    expect.soft(load.unexplainedFailures()).toEqual([])
    expect.soft(load.miscounted()).toEqual([])
    expect.soft(load.crashes().length).toBeGreaterThanOrEqual(3)
    for (const [key, writes] of Map.groupBy(load.writes, (write) => write.key)) {
      const read = `node -e "fetch('http://localhost:3000/${key}').then((r) => r.text()).then(console.log)"`
      const stored = JSON.parse(await alpha.run(read)) as number[]
      expect(writes.filter(({ id, answer }) => answer !== undefined && !stored.includes(id))).toEqual([])
      expect(new Set(stored).size).toBe(stored.length)
    }
  },
)
