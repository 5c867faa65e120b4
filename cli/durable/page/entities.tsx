import { computed } from '@preact/signals'
import type { VNode } from 'preact'
import { OVERDUE_MS } from '../../../durable/admin/work.ts'
import { isStoreGroup, servedKinds } from '../../kit/output/entity-groups.ts'
import type { FeaturePage } from '../../kit/page/feature-page.ts'
import { clock, count, duration, rate } from '../../kit/page/format.ts'
import { byName } from '../../kit/page/hosts.ts'
import { Badge, Empty, Figure, Filter, Located } from '../../kit/page/parts/basics.tsx'
import { Icon } from '../../kit/page/parts/icon.tsx'
import { Sparkline } from '../../kit/page/parts/sparkline.tsx'
import { type Column, numeric, paged, Table } from '../../kit/page/parts/table.tsx'
import { href, route } from '../../kit/page/route.ts'
import { textMatcher } from '../../kit/page/search.ts'
import { actors, readings } from '../../kit/page/state.ts'
import type { ActorRow } from '../../kit/routes/messages.ts'
import type { EntityReading, EntityRow, WorkRow } from '../messages.ts'
import { Find } from './find.tsx'
import { Key } from './key.tsx'
import { LookUp } from './look-up.tsx'
import { PagedWork } from './work-list.tsx'

const CARDS_A_PAGE = 12
const ROWS_A_CARD = 5

/** A replica has no figures before its first poll, or while it is silent. */
interface Replica {
  readonly actor: ActorRow
  readonly figures: EntityRow | undefined
}

interface Kind {
  readonly name: string
  readonly replicas: readonly Replica[]
}

type HotKey = EntityRow['hotKeys'][number]

/** The kinds of entities that are served or have been called, by name. */
const entityKinds = computed((): Kind[] => {
  const found = new Map<string, Replica[]>()
  for (const actor of actors.value.values()) {
    const reading: EntityReading | undefined = actor.reading
    for (const name of reading?.calledKinds ?? []) if (!found.has(name)) found.set(name, [])
    const reported = new Map(reading?.entities?.map((one) => [one.kind, one]))
    for (const name of new Set([...servedKinds(actor), ...reported.keys()])) {
      if (!found.has(name)) found.set(name, [])
      found.get(name)!.push({ actor, figures: actor.silent === undefined ? reported.get(name) : undefined })
    }
  }
  return Array.from(found, ([name, replicas]) => ({ name, replicas })).sort(byName)
})

export const entityPage: FeaturePage = {
  view: {
    path: 'entities',
    label: 'Entities',
    Page: Entities,
    isUsed: () => entityKinds.value.length > 0,
    useSearch(q) {
      // A workflow is a kind too, but its runs are what is looked for.
      const kinds = matchingKinds(textMatcher(q)).filter(
        ({ replicas }) => !figuresOf(replicas).some(({ runs }) => runs),
      )
      return kinds.length === 0
        ? []
        : [{ label: kinds.map(({ name }) => name).join(', '), to: href('entities', { q }) }]
    },
  },
  ActorFigures: ServedKinds,
}

function matchingKinds(matches: (text: string) => boolean): Kind[] {
  return entityKinds.value.filter(({ name }) => matches(`entity ${name}`))
}

function ServedKinds({ actor }: { actor: ActorRow }): VNode | null {
  const reading: EntityReading | undefined = actor.reading
  if (reading?.entities === undefined) return null
  return (
    <Figure label="Entities">
      {reading.entities.map(({ kind }) => (
        <a class="tag" href={href('entities', { q: kind })}>
          {kind}
        </a>
      ))}
    </Figure>
  )
}

function Entities(): VNode {
  const { q } = route.value.choices
  const rank = ({ replicas }: Kind): number => (figuresOf(replicas).some(hasFailures) ? 0 : 1)
  const failingFirst = matchingKinds(textMatcher(q)).toSorted((a, b) => rank(a) - rank(b))
  const [shown, pager] = paged(failingFirst, CARDS_A_PAGE, 'page')
  return (
    <>
      <div class="toolbar">
        <h1>Entities</h1>
        <Filter label="Filter by kind" />
      </div>
      {shown.length === 0 && (
        <Empty icon="entity" title={q ? 'Nothing matches' : 'No actor serves entities'}>
          <p>
            They appear when an actor serves a module that was declared with <code>entity</code>. Until then,{' '}
            <code>greenroom entities</code> reads the stored ones.
          </p>
        </Empty>
      )}
      {shown.map(({ name, replicas }) => (
        <Failures key={name} kind={name} shares={figuresOf(replicas)} />
      ))}
      {shown.length > 0 && <Find kinds={new Map(entityKinds.value.map((kind) => [kind.name, fieldsOf(kind)]))} />}
      {shown.length > 0 && <LookUp revision={timerActivity()} kinds={entityKinds.value.map(({ name }) => name)} />}
      <div class="cards patterns">
        {shown.map((kind) => (
          <KindCard key={kind.name} {...kind} />
        ))}
      </div>
      {pager}
    </>
  )
}

/** Changes when any timer has ended an attempt. */
function timerActivity(): string {
  const all = entityKinds.value.flatMap(({ replicas }) => figuresOf(replicas))
  return all.map(({ timersFired, timersFailed }) => timersFired + timersFailed).join()
}

function fieldsOf({ replicas }: Kind): string[] {
  return [...new Set(figuresOf(replicas).flatMap(({ fields = [] }) => fields.map(({ name }) => name)))]
}

function figuresOf(replicas: readonly Replica[]): EntityRow[] {
  return replicas.flatMap(({ figures }) => figures ?? [])
}

function KindCard({ name, replicas }: Kind): VNode {
  const all = figuresOf(replicas)
  const sum = (read: (one: EntityRow) => number | undefined): number | undefined => {
    const known = all.flatMap((one) => read(one) ?? [])
    return known.length === 0 ? undefined : known.reduce((a, b) => a + b)
  }
  const failed = sum(({ rates }) => rates?.failed)
  const failing = sum(({ failingTimers }) => failingTimers)
  const parked = sum(({ parkedTimers }) => parkedTimers)
  const delays = all.map(({ timerDelayMs }) => timerDelayMs)
  const delayMs = delays.length === 0 ? undefined : Math.max(...delays)
  // One store can have several addresses, so only the ids in the groups tell whether replicas disagree.
  const storeIds = new Set(replicas.flatMap(({ actor }) => actor.groups.filter(isStoreGroup)))
  const withoutStore = replicas.filter(
    ({ actor }) => servedKinds(actor).includes(name) && !actor.groups.some(isStoreGroup),
  )
  const stores = [...new Set(all.map(({ store }) => store))].join(', ')
  const trendOf = ({ id }: ActorRow): (number | undefined)[] =>
    readings.get(id)?.map(({ entities }: EntityReading) => entities?.find(({ kind }) => kind === name)?.rates?.calls) ??
    []
  const replicaColumns: Column<Replica>[] = [
    { title: 'Replica', cell: ({ actor }) => <Located actor={actor} /> },
    { title: 'Trend', cell: ({ actor }) => <Sparkline values={trendOf(actor)} /> },
    numeric('Calls/s', ({ figures }) => figures?.rates?.calls, rate),
    numeric('Active keys', ({ figures }) => figures?.active, count),
  ]
  const keyColumns: Column<HotKey>[] = [
    { title: 'Hot key', cell: ({ key }) => <Key text={key} /> },
    numeric('Calls/s', ({ callsPerSecond }) => callsPerSecond, rate),
  ]
  return (
    <section class="card pattern entity" aria-label={`entity ${name}`}>
      <header>
        <Icon name="entity" />
        <h2 class="clip">{name}</h2>
        {replicas.length === 0 && <Badge tone="bad">no replicas</Badge>}
        {storeIds.size > 1 && <Badge tone="bad">stores differ</Badge>}
        {withoutStore.length > 0 && <Badge tone="bad">{count(withoutStore.length)} without store</Badge>}
        {all.length < replicas.length && (
          <Badge tone="warn">
            {count(all.length)} of {count(replicas.length)} measured
          </Badge>
        )}
        <span>
          <span class="value">{rate(sum(({ rates }) => rates?.calls))}</span> <small>calls/s</small>
        </span>
      </header>
      <dl class="figures">
        <Figure label="replicas">{count(replicas.length)}</Figure>
        <Figure label="active keys">{count(sum(({ active }) => active))}</Figure>
        <Figure label="failed/s" bad={Boolean(failed)}>
          {rate(failed)}
        </Figure>
        <Figure label="repeats/s">{rate(sum(({ rates }) => rates?.repeated))}</Figure>
        <Figure label="timers/s">{rate(sum(({ rates }) => rates?.timersFired))}</Figure>
        <Figure label="failing timers" bad={Boolean(failing)}>
          {count(failing)}
        </Figure>
        <Figure label="parked" bad={Boolean(parked)}>
          {count(parked)}
        </Figure>
        <Figure label="running">{count(sum(({ runningTimers }) => runningTimers))}</Figure>
        <Figure label="due">{count(sum(({ waitingTimers }) => waitingTimers))}</Figure>
        <Figure label="late by" bad={(delayMs ?? 0) > OVERDUE_MS}>
          {duration(delayMs)}
        </Figure>
      </dl>
      <StoreTexts replicas={replicas} />
      <Schedules all={all} />
      <Table
        name={`${name}-members`}
        columns={replicaColumns}
        rows={replicas}
        size={ROWS_A_CARD}
        empty="No actor serves it now."
      />
      {all.length > 0 && (
        <div class="hot">
          <Table name={`${name}-keys`} columns={keyColumns} rows={hottest(all)} empty="No key has had a call lately." />
        </div>
      )}
      {stores && (
        <p class="store">
          <small>Store</small> <code>{stores}</code>
        </p>
      )}
    </section>
  )
}

/** Each problem and warning of the store, once, with the replicas that report it. */
function StoreTexts({ replicas }: Pick<Kind, 'replicas'>): VNode | null {
  const problems = replicas.flatMap(({ actor, figures }) =>
    figures?.storeProblem === undefined ? [] : [{ actor, text: figures.storeProblem, tone: 'bad' }],
  )
  const warnings = replicas.flatMap(({ actor, figures }) =>
    (figures?.storeWarnings ?? []).map((text) => ({ actor, text, tone: 'warn' })),
  )
  const byText = Map.groupBy([...problems, ...warnings], ({ text }) => text)
  if (byText.size === 0) return null
  return (
    <ul class="store-texts" aria-label="Store problems and warnings">
      {Array.from(byText, ([text, reports]) => (
        <li>
          {reports.map(({ actor }) => (
            <Located actor={actor} />
          ))}
          <p class={`${reports[0]!.tone} toned`}>{text}</p>
        </li>
      ))}
    </ul>
  )
}

/** The busiest keys. Rates are summed, because several replicas report a key while it moves between them. */
function hottest(all: readonly EntityRow[]): HotKey[] {
  const sums = new Map<string, number>()
  for (const { key, callsPerSecond } of all.flatMap(({ hotKeys }) => hotKeys))
    sums.set(key, callsPerSecond + (sums.get(key) ?? 0))
  return Array.from(sums, ([key, callsPerSecond]) => ({ key, callsPerSecond }))
    .sort((a, b) => b.callsPerSecond - a.callsPerSecond)
    .slice(0, ROWS_A_CARD)
}

/** During a deploy, replicas may differ. Each version of a schedule is then listed. */
function Schedules({ all }: { all: readonly EntityRow[] }): VNode | null {
  const reported = all.flatMap(({ schedules }) => schedules)
  const distinct = new Map(reported.map((one) => [JSON.stringify([one.name, one.cron, one.timeZone, one.key]), one]))
  if (distinct.size === 0) return null
  return (
    <ul class="work" aria-label="Schedules">
      {Array.from(distinct.values(), ({ name, cron, timeZone, key, next }) => (
        <li>
          <div>
            <small>Schedule</small>
            <strong class="clip">{name}</strong>
            <Key text={key} />
            <code>{cron}</code>
            <span class="muted">{timeZone}</span>
            <small>next {clock(next)} local time</small>
          </div>
        </li>
      ))}
    </ul>
  )
}

function hasFailures({ failingTimers, parkedTimers }: EntityRow): boolean {
  return failingTimers + parkedTimers > 0
}

/** A kind's parked and failing work. @param props `shares` are the figures of its replicas */
function Failures({ kind, shares }: { kind: string; shares: readonly EntityRow[] }): VNode | null {
  if (!shares.some(hasFailures)) return null
  const parked = shares.reduce((sum, { parkedTimers }) => sum + parkedTimers, 0)
  const failing = shares.reduce((sum, { failingTimers }) => sum + failingTimers, 0)
  const reported = shares.flatMap(({ failures }) => failures).map(rowOf)
  const revision = JSON.stringify([parked, failing, shares.map(({ timersFailed }) => timersFailed)])
  return (
    <section class="card entity" aria-label={`Failures of ${kind}`}>
      <header>
        <h2 class="clip">Failures of {kind}</h2>
        {parked > 0 && <Badge tone="bad">{count(parked)} parked</Badge>}
        {failing > 0 && <Badge tone="warn">{count(failing)} failing</Badge>}
      </header>
      <PagedWork query={{ kind }} choice={`${kind}-failures-page`} revision={revision} fallback={reported} />
    </section>
  )
}

function rowOf({ key, name, function: called, attempts, isParked, error }: EntityRow['failures'][number]): WorkRow {
  const work = name === undefined ? 'a send' : `timer:${name}`
  return { key, work, function: called ?? null, status: isParked ? 'parked' : 'failing', attempts, due: null, error }
}
