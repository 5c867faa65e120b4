// A test mesh whose store is a PostgreSQL primary with a synchronous standby.
import { openTestMesh, type TestMesh } from '../../testing/index.ts'
import { eventually } from '../support/eventually.ts'
import { PostgresPair } from '../support/postgres-pair.ts'
import type { Postgres } from '../support/postgres.ts'
import { startTcpProxy, type TcpProxy } from '../support/tcp-proxy.ts'
import { within } from '../support/within.ts'
import { add, boxes } from './support.ts'

/** How the replicas find the primary. With PgBouncer, each server has its own, behind the load balancer. */
export type Route = 'a load balancer' | 'PgBouncer' | 'a URL with two hosts'

/** A wrong answer has this long to appear. Callers repeat a call after at most 250 ms. */
const REPEAT_MS = 500
/** The same for what replicas find by polling, once a second. */
export const POLL_MS = 1_300
/** For the replicas to get over a fault. */
const RECOVERY_MS = 15_000

/** Work that goes on while the test changes the servers. */
export class Pending<T> {
  isSettled = false
  readonly #work: Promise<T>

  constructor(work: Promise<T>) {
    this.#work = work
    const settle = (): void => {
      this.isSettled = true
    }
    work.then(settle, settle)
  }

  async result(): Promise<T> {
    return await within('the work that has met the fault', this.#work, RECOVERY_MS)
  }
}

/** Runs `body` as an actor beside the replicas, and then ends all. The keys ada and bob begin with the count 1. */
export async function onSite(route: Route, body: (site: FailoverSite) => Promise<void>, replicas = 1): Promise<void> {
  // Only processes crash here, so the page cache is as good as a disk.
  // The replicas must override a default that neither waits for the standby nor shows warnings.
  const settings = { synchronous_commit: 'local', client_min_messages: 'error' }
  await using pair = await PostgresPair.start({ fsync: false, settings })
  const ports = new Map<Postgres, number>()
  for (const server of [pair.primary, pair.standby]) ports.set(server, await portOf(server, route))
  await using balancer = await startTcpProxy(ports.get(pair.primary)!)
  const store = route === 'a URL with two hosts' ? pair.url : balancer.through(pair.primary.url)
  await using mesh = await openTestMesh({ store, logLevel: 'silent' })
  for (const name of 'abc'.slice(0, replicas)) await mesh.startActor(name, { modules: [boxes] })
  await mesh.act(async () => {
    for (const key of ['ada', 'bob']) await boxes.get(key).run(add, 1)
    await body(new FailoverSite(mesh, pair, balancer, ports))
  })
}

/** The steps of a failover. */
export class FailoverSite {
  readonly mesh: TestMesh
  readonly pair: PostgresPair
  readonly #balancer: TcpProxy
  /** The port to which the load balancer forwards for each server. */
  readonly #ports: ReadonlyMap<Postgres, number>
  #isStandbyAway = false

  constructor(mesh: TestMesh, pair: PostgresPair, balancer: TcpProxy, ports: ReadonlyMap<Postgres, number>) {
    this.mesh = mesh
    this.pair = pair
    this.#balancer = balancer
    this.#ports = ports
  }

  /** The standby keeps all that was committed until now. Later commits wait for it. */
  async stopStandby(): Promise<void> {
    await this.pair.untilReplicated()
    await this.pair.standby.crash()
    this.#isStandbyAway = true
  }

  async startStandby(): Promise<void> {
    await this.pair.standby.start()
    this.#isStandbyAway = false
  }

  /** Waits until a commit is on the primary's disk and waits for the standby. No other session sees it yet. */
  async untilCommitWaits(): Promise<void> {
    await eventually('a commit waits for the standby', async () => await this.#waitsForStandby(), RECOVERY_MS)
  }

  /** Makes the waiting commit visible on the primary, although the standby lacks it. */
  async restartPrimary(): Promise<void> {
    await this.untilCommitWaits()
    await this.pair.primary.crash()
    await this.pair.primary.start()
  }

  /** Gives the replicas the chance to act on a commit that the standby lacks. Ends early if they do. */
  async tempt(hasActed: () => boolean, ms = REPEAT_MS): Promise<void> {
    await giveChance(hasActed, async () => await this.#waitsForStandby(), ms)
  }

  /** Ends the primary, and sends the replicas to the standby, which is still read-only. */
  async losePrimary(): Promise<void> {
    await this.pair.primary.crash()
    if (this.#isStandbyAway) await this.startStandby()
    this.sendReplicasTo(this.pair.standby)
  }

  /** Moves the load balancer. With two hosts in the URL, the replicas choose for themselves. */
  sendReplicasTo(server: Postgres): void {
    this.#balancer.moveTo(this.#ports.get(server)!)
  }

  /** Gives the replicas the chance to act on what the read-only standby says. Ends early if they do. */
  async temptWithStandby(hasActed: () => boolean, ms = REPEAT_MS): Promise<void> {
    // A replica may hang up at once, so this counts past transactions. The superuser asks in another database.
    const { standby } = this.pair
    const elsewhere = new URL('postgres', standby.url).href
    const ofPast = "select from pg_stat_database where datname = 'greenroom' and xact_commit + xact_rollback > 0"
    await giveChance(hasActed, async () => (await standby.sql(ofPast, elsewhere)).length > 0, ms)
  }

  /** Ends the primary and promotes the standby. The replicas meet no read-only server at the load balancer. */
  async failOver(): Promise<void> {
    await this.pair.primary.crash()
    if (this.#isStandbyAway) await this.startStandby()
    await this.pair.promote()
    this.sendReplicasTo(this.pair.primary)
  }

  async untilTimersHaveFired(): Promise<void> {
    const isEmpty = async (): Promise<boolean> =>
      (await this.pair.primary.sql('select from greenroom.timers')).length === 0
    await eventually('all sends and timers have fired', isEmpty, RECOVERY_MS)
  }

  async #waitsForStandby(): Promise<boolean> {
    return (await this.pair.waitingCommits()).length > 0
  }
}

async function portOf(server: Postgres, route: Route): Promise<number> {
  if (route !== 'PgBouncer') return server.port
  const through = await server.startPgBouncer()
  return Number(new URL(through(server.url)).port)
}

/** No event shows that something will not happen. So this waits until the replicas are at the server, and then `ms`. */
async function giveChance(hasActed: () => boolean, haveArrived: () => Promise<boolean>, ms: number): Promise<void> {
  await eventually('the replicas are at the server', async () => hasActed() || (await haveArrived()), RECOVERY_MS)
  const end = performance.now() + ms
  await eventually('the replicas have had their chance', () => hasActed() || performance.now() > end)
}
