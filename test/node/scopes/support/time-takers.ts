// A real use of each public argument and option that takes a length of time.
import { issueGrant, invite, rotateSecret } from '../../../../admin.ts'
import * as greenroom from '../../../../index.ts'
import { describeTree, observeMesh, readVitals, setLogLevel, verifyHistory } from '../../../../observe.ts'
import * as testing from '../../../../testing/index.ts'
import { joinMesh, named } from '../../../../web/index.ts'
import { openService } from '../../../features/pages/support.ts'
import { desk, double } from '../../../nursery/fixtures/desk.ts'
import { bells, inEntity, inWorkflow, plays, ring } from '../fixtures/scripted.ts'

/** Makes the Duration under test. */
export type Lasting = (ms: number) => greenroom.Milliseconds

export interface Stage {
  readonly mesh: testing.TestMesh
  /** It serves `desk` in the group `desks`, and the scripted kinds. */
  readonly portal: greenroom.Portal
}

type Use = (lasting: Lasting, stage: Stage) => unknown

const LONG = 20_000
let declared = 0

async function inNursery(options: greenroom.NurseryOptions): Promise<void> {
  let starts = 0
  await greenroom.openNursery(
    async (nursery) => {
      const restarted = Promise.withResolvers<void>()
      void nursery.start(() => (++starts === 1 ? Promise.reject(new Error('once')) : restarted.resolve()), {
        restart: 'transient',
      })
      await restarted.promise
    },
    { strategy: 'one-for-one', ...options },
  )
}

async function inActor(options: greenroom.ActorOptions, own: greenroom.NurseryOptions = {}): Promise<void> {
  await greenroom.openNursery(async (nursery) => {
    const portal = await nursery.startActor('child', { modules: [desk], ...options })
    await portal.cancelActor()
  }, own)
}

async function inPool(options: Partial<greenroom.PoolOptions>, task: greenroom.PoolTaskOptions = {}): Promise<void> {
  await greenroom.openPool({ modules: [desk], size: 1, ...options }, (pool) => pool.with(task).run(double, 0))
}

async function withRetries({ mesh }: Stage, retry: greenroom.EntityRetryOptions<number>): Promise<void> {
  const retried = Promise.withResolvers<void>()
  let attempts = 0
  const fail = (): void => {
    if (++attempts === 1) throw new Error('once')
    retried.resolve()
  }
  const begin = (self: greenroom.Self<number>): void => self.setTimer('fail', 0, fail)
  const options = { initial: () => 0, retries: { fail: retry } }
  const kind = greenroom.entity(import.meta, `retrying-${++declared}`, { begin, fail }, options)
  await mesh.startActor('retrier', { modules: [kind] })
  await kind.get('a').run(begin)
  await retried.promise
}

function flakyStep(retry: greenroom.StepRetry): Promise<unknown> {
  let attempts = 0
  return inWorkflow((flow) => flow.step('flaky', () => ++attempts > 1 || Promise.reject(new Error('once')), retry))
}

async function observing(use: (observer: Awaited<ReturnType<typeof observeMesh>>) => unknown): Promise<void> {
  await using observer = await observeMesh()
  await use(observer)
}

async function inPage({ mesh }: Stage, options: object, use: (page: Awaited<ReturnType<typeof joinMesh>>) => unknown) {
  await using service = await openService(mesh, {
    authenticate: () => ({ user: 'ada', can: ['call scripted-bell#*'] }),
  })
  using page = await joinMesh({ url: service.url, ...options })
  await use(page)
}

function chaos(options: testing.ChaosOptions): Promise<unknown> {
  return testing.runChaos({ count: 1, kinds: ['delay'], maxFaultMs: 10, pauseMs: 0, ...options })
}

function timedOut(error: unknown): void {
  if (!(error instanceof greenroom.DeadlineExceeded)) throw error
}

/** By the name of the function, or of the type and its member. */
export const IN_A_MESH: Record<string, Use> = {
  sleep: (lasting) => greenroom.sleep(lasting(1)),
  failAfter: (lasting) => greenroom.failAfter(lasting(1), () => greenroom.sleep(Infinity)).catch(timedOut),
  moveOnAfter: (lasting) => greenroom.moveOnAfter(lasting(1), () => greenroom.sleep(Infinity)),
  shield: (lasting) => greenroom.shield(lasting(LONG), () => {}),
  'MeshOptions.drainMs': async (lasting, { mesh }) => (await mesh.startActor('a', { drainMs: lasting(LONG) })).leave(),
  'NurseryOptions.withinMs': (lasting) => inNursery({ withinMs: lasting(LONG) }),
  'Backoff.firstMs': (lasting) => inNursery({ backoff: { firstMs: lasting(1) } }),
  'Backoff.maxMs': (lasting) => inNursery({ backoff: { firstMs: 1, maxMs: lasting(1) } }),
  'NurseryOptions.graceMs': (lasting) => inActor({}, { graceMs: lasting(LONG) }),
  'NurseryOptions.bootTimeoutMs': (lasting) => inActor({}, { bootTimeoutMs: lasting(LONG) }),
  'ActorOptions.graceMs': (lasting) => inActor({ graceMs: lasting(LONG) }),
  'ActorOptions.drainMs': (lasting) => inActor({ drainMs: lasting(LONG) }),
  'SetupOptions.setupTimeoutMs': (lasting) => inActor({ setup: [double, 0], setupTimeoutMs: lasting(LONG) }),
  'RunProcessOptions.graceMs': (lasting) =>
    greenroom.moveOnAfter(50, () => greenroom.runProcess('sleep', ['60'], { graceMs: lasting(LONG) })),
  'CallOptions.timeoutMs': (lasting, { portal }) => portal.with({ timeoutMs: lasting(LONG) }).run(double, 0),
  'CallOptions.graceMs': (lasting, { portal }) =>
    portal
      .with({ graceMs: lasting(LONG), timeoutMs: 20 })
      .run(double, 1)
      .catch(timedOut),
  'DrainOptions.drainMs': async (lasting, { mesh }) =>
    (await mesh.startActor('a')).portal.drainActor({ drainMs: lasting(LONG) }),
  'BroadcastTo.timeoutMs': (lasting) => greenroom.broadcast({ group: 'desks', timeoutMs: lasting(LONG) }, double, 0),
  'ServiceOptions.waitMs': (lasting) =>
    greenroom
      .service('nobody', { waitMs: lasting(1) })
      .run(double, 0)
      .catch((error: greenroom.GreenroomError) => {
        if (error.code !== 'NO_MEMBER') throw error
      }),
  'ShardedOptions.idleMs': async (lasting, { mesh }) => {
    const { promise: closed, resolve } = Promise.withResolvers<unknown>()
    const idle = greenroom.sharded(
      import.meta,
      `idle-${++declared}`,
      { double },
      { open: () => 0, close: resolve, idleMs: lasting(1) },
    )
    await mesh.startActor('idle', { modules: [idle] })
    await idle.get('one').run(double)
    await closed
  },
  'BatchOptions.ms': (lasting) => Array.fromAsync(greenroom.batch([1, 2], { ms: lasting(1) })),
  'PoolOptions.waitMs': (lasting) => inPool({ waitMs: lasting(LONG) }),
  'PoolSize.idleMs': (lasting) => inPool({ size: { max: 1, idleMs: lasting(1) } }),
  'PoolTaskOptions.timeoutMs': (lasting) => inPool({}, { timeoutMs: lasting(LONG) }),
  'PoolTaskOptions.graceMs': (lasting) => inPool({}, { graceMs: lasting(LONG) }),
  'Self.setTimer': (lasting) => inEntity((self) => self.setTimer('ring', lasting(LONG), ring)),
  'EntityCallOptions.timeoutMs': (lasting) =>
    bells
      .get('a')
      .with({ timeoutMs: lasting(LONG) })
      .run(ring),
  'EntityCallOptions.graceMs': (lasting) =>
    bells
      .get('a')
      .with({ graceMs: lasting(LONG) })
      .run(ring),
  'EntityRetryOptions.timeoutMs': (lasting, stage) => withRetries(stage, { timeoutMs: lasting(LONG), delayMs: 0 }),
  'EntityRetryOptions.delayMs': (lasting, stage) => withRetries(stage, { delayMs: lasting(1) }),
  'Flow.sleep': (lasting) => inWorkflow((flow) => flow.sleep('nap', lasting(1))),
  'FlowNurseryOptions.timeoutMs': (lasting) =>
    inWorkflow((flow) => flow.nursery('none', () => {}, { timeoutMs: lasting(LONG) })),
  'ReceiveOptions.timeoutMs': (lasting) =>
    inWorkflow((flow) => flow.receive('never', { timeoutMs: lasting(1) }).catch(timedOut)),
  'StepRetry.timeoutMs': (lasting) => flakyStep({ timeoutMs: lasting(LONG), delayMs: 0 }),
  'StepRetry.delayMs': (lasting) => flakyStep({ delayMs: lasting(1) }),
  'RunStartOptions.delayMs': async (lasting) => {
    await plays
      .get('later')
      .with({ delayMs: lasting(3_600_000) })
      .start('later')
    await plays.with({ delayMs: lasting(3_600_000) }).startMany([['latest', 'latest']])
  },
  'WorkflowOptions.keepMs': async (lasting, { mesh }) => {
    const kept = greenroom.workflow(import.meta, `kept-${++declared}`, () => {}, { keepMs: lasting(LONG) })
    await mesh.startActor('keeper', { modules: [kept] })
    await kept.get('a').start()
    await kept.get('a').result()
  },
  'WebJoinOptions.offlineWaitMs': (lasting, stage) =>
    inPage(stage, { offlineWaitMs: lasting(LONG) }, (page) =>
      page.entity('scripted-bell', 'a').run(named<typeof ring>('scripted-bell#ring')),
    ),
  'WebEntityOptions.timeoutMs': (lasting, stage) =>
    inPage(stage, {}, (page) =>
      page
        .entity('scripted-bell', 'a')
        .with({ timeoutMs: lasting(LONG) })
        .run(named<typeof ring>('scripted-bell#ring')),
    ),
  'LogLevelOptions.forMs': (lasting, { portal }) => setLogLevel(portal, 'error', { forMs: lasting(1) }),
  'MeshObserver.setLogLevel': (lasting) =>
    observing((observer) => observer.setLogLevel('error', { forMs: lasting(1) })),
  'TreeOptions.timeoutMs': async (lasting, { portal }) => {
    await describeTree(portal, { timeoutMs: lasting(LONG) })
    await observing((observer) => observer.trees({ timeoutMs: lasting(LONG) }))
  },
  'VitalsOptions.roundTripMs': (lasting, { portal }) => readVitals(portal, { roundTripMs: lasting(LONG) }),
  'FollowOptions.timeoutMs': (lasting) =>
    observing(async (observer) => {
      await Array.fromAsync(observer.events({ recent: 1, follow: false, timeoutMs: lasting(LONG) }))
      await Array.fromAsync(observer.logs({ recent: 1, follow: false, timeoutMs: lasting(LONG) }))
    }),
  'HistorySourceOptions.timeoutMs': (lasting) => verifyHistory({ timeoutMs: lasting(LONG) }),
  'InviteOptions.expiresInMs': (lasting) => invite('times', { can: 'see', expiresInMs: lasting(LONG) }),
  'RotateOptions.overlapMs': (lasting) => rotateSecret({ overlapMs: lasting(LONG) }),
  'GrantOptions.expiresInMs': (lasting, { portal }) =>
    issueGrant({ to: portal.id, can: 'see', expiresInMs: lasting(LONG) }),
  'ChaosOptions.maxFaultMs': (lasting) => chaos({ maxFaultMs: lasting(10) }),
  'ChaosOptions.pauseMs': (lasting) => chaos({ pauseMs: lasting(1) }),
  'ChaosOptions.recoverMs': (lasting) => chaos({ recoverMs: lasting(LONG) }),
}

/** These need a process without a mesh. */
export const ALONE: Record<string, (lasting: Lasting) => unknown> = {
  'ArbiterOptions.resetAfterMs': async (lasting) => {
    await using mesh = await testing.openTestMesh({ mesh: 'times', arbiter: { resetAfterMs: lasting(3_600_000) } })
    await mesh.act(() => inActor({}))
  },
  'CheckWorkflowsOptions.timeoutMs': (lasting) =>
    testing.checkWorkflows({ modules: [plays], faults: [], timeoutMs: lasting(LONG) }, () => inWorkflow(() => {})),
  'FakeClock.advance': async (lasting) => {
    using clock = testing.fakeClock()
    await clock.advance(lasting(LONG))
  },
  eventually: (lasting) => testing.eventually('it holds', () => true, lasting(LONG)),
  watchLeftovers: (lasting) => testing.watchLeftovers(lasting(LONG))(),
  'ProcessWatcher.expectNoneLeft': (lasting) => testing.watchProcesses().expectNoneLeft(lasting(LONG)),
}
