import { computed } from '@preact/signals'
import type { VNode } from 'preact'
import { shownGroups } from '../../../kit/output/entity-groups.ts'
import type { ActorRow, PatternRow } from '../../../kit/routes/messages.ts'
import { count, duration, rate } from '../../../kit/page/format.ts'
import { byName } from '../../../kit/page/hosts.ts'
import { Badge, Empty, Figure, Filter, Located, Segments } from '../../../kit/page/parts/basics.tsx'
import { Icon } from '../../../kit/page/parts/icon.tsx'
import { Sparkline } from '../../../kit/page/parts/sparkline.tsx'
import { type Column, numeric, paged, Table } from '../../../kit/page/parts/table.tsx'
import { route } from '../../../kit/page/route.ts'
import { textMatcher } from '../../../kit/page/search.ts'
import { actors, readings, totals } from '../../../kit/page/state.ts'

const CARDS_A_PAGE = 12
const ROWS_A_CARD = 5

/** One actor's figures for a pool, service or topic. */
interface Use {
  readonly actor: ActorRow
  readonly figures: PatternRow
}

interface Pattern {
  readonly kind: PatternRow['kind']
  readonly name: string
  readonly uses: Use[]
}

const KINDS = {
  pool: { unit: 'tasks/s', user: 'Owner', fields: ['workers', 'running', 'queued', 'failed', 'retried', 'replaced'] },
  service: { unit: 'calls/s', user: 'Caller', fields: ['running', 'queued', 'failed', 'retried', 'avoided'] },
  topic: {
    unit: 'published + delivered/s',
    user: 'Actor',
    fields: ['subscribers', 'published', 'delivered', 'queued', 'lost'],
  },
} as const
/** greenroom finds its hosts by groups with this prefix. */
const OWN_GROUPS = 'greenroom:'
const FAILURES = new Set(['failed', 'lost', 'avoided'])

/** Pools, services and topics by name. A group counts as a service even before somebody calls it. */
export const patterns = computed(() => {
  const found = new Map<string, Pattern>()
  const entry = (kind: Pattern['kind'], name: string): Pattern => {
    if (!found.has(kind + name)) found.set(kind + name, { kind, name, uses: [] })
    return found.get(kind + name)!
  }
  for (const actor of actors.value.values()) {
    for (const group of shownGroups(actor)) if (!group.startsWith(OWN_GROUPS)) entry('service', group)
    for (const figures of actor.reading?.patterns ?? [])
      if (Object.hasOwn(KINDS, figures.kind)) entry(figures.kind, figures.name).uses.push({ actor, figures })
  }
  return [...found.values()].sort((a, b) => a.kind.localeCompare(b.kind) || byName(a, b))
})

export function Patterns(): VNode {
  const { q, only } = route.value.choices
  const matches = textMatcher(q)
  const wanted = patterns.value.filter(({ kind, name }) => (!only || kind === only) && matches(`${kind} ${name}`))
  const [shown, pager] = paged(wanted, CARDS_A_PAGE, 'page')
  const [{ measured }, { size }] = [totals.value, actors.value]
  return (
    <>
      <div class="toolbar">
        <h1>
          Pools & services{' '}
          {measured < size && (
            <small>
              {count(measured)} of {count(size)} actors measured so far
            </small>
          )}
        </h1>
        <Filter label="Filter by name" />
        <Segments
          name="only"
          options={[
            ['', 'All'],
            ['pool', 'Pools'],
            ['service', 'Services'],
            ['topic', 'Topics'],
          ]}
        />
      </div>
      {shown.length === 0 && (
        <Empty icon="pool" title={q || only ? 'Nothing matches' : 'No pools, services or topics'}>
          <p>
            They appear when an actor uses <code>openPool</code>, <code>service</code> or <code>topic</code>.
          </p>
        </Empty>
      )}
      <div class="cards patterns">
        {shown.map((pattern) => (
          <PatternCard key={pattern.kind + pattern.name} {...pattern} />
        ))}
      </div>
      {pager}
    </>
  )
}

function PatternCard({ kind, name, uses }: Pattern): VNode {
  const { unit, user, fields } = KINDS[kind]
  const sum = (field: string): number =>
    uses.reduce((total, { figures }) => total + Number(Reflect.get(figures, field) ?? 0), 0)
  // Workers have the name of their pool. A second pool of that name has the suffix #2.
  const worker = name.replace(/#\d+$/, '')
  const members = [...actors.value.values()].filter((actor) =>
    kind === 'pool' ? actor.name === worker && actor.parent !== null : actor.groups.includes(name),
  )
  const trendOf = ({ id }: ActorRow): (number | undefined)[] =>
    readings.get(id)?.map((one) => one.patterns.find((row) => row.kind === kind && row.name === name)?.rate) ?? []
  const useColumns: Column<Use>[] = [
    { title: user, cell: ({ actor }) => <Located actor={actor} /> },
    { title: 'Trend', cell: ({ actor }) => <Sparkline values={trendOf(actor)} /> },
    numeric('Done/s', ({ figures }) => figures.rate, rate),
    numeric('Queued', ({ figures }) => figures.queued, count),
  ]
  const memberColumns: Column<ActorRow>[] = [
    { title: kind === 'pool' ? 'Worker' : 'Replica', cell: (actor) => <Located actor={actor} /> },
    { title: 'Trend', cell: ({ id }) => <Sparkline values={readings.get(id)?.map(({ served }) => served) ?? []} /> },
    numeric('Served/s', ({ reading }) => reading?.served, rate),
    numeric('p99', ({ reading }) => reading?.p99Ms, duration),
  ]
  return (
    <section class="card pattern" aria-label={`${kind} ${name}`}>
      <header>
        <Icon name={kind} />
        <h2 class="clip">
          {name} <small>{kind}</small>
        </h2>
        {kind === 'service' && members.length === 0 && <Badge tone="bad">no replicas</Badge>}
        <span>
          <span class="value">
            {rate(uses.some(({ figures }) => figures.rate !== undefined) ? sum('rate') : undefined)}
          </span>{' '}
          <small>{unit}</small>
        </span>
      </header>
      <dl class="figures">
        {kind === 'service' && <Figure label="replicas">{count(members.length)}</Figure>}
        {fields.map((field) => (
          <Figure label={field} bad={FAILURES.has(field) && sum(field) > 0}>
            {count(sum(field))}
          </Figure>
        ))}
      </dl>
      {kind !== 'topic' && (
        <Table
          name={`${kind}-${name}`}
          columns={memberColumns}
          rows={members}
          size={ROWS_A_CARD}
          empty="No actor serves it now."
        />
      )}
      <Table
        name={`${kind}-${name}-users`}
        columns={useColumns}
        rows={uses}
        size={ROWS_A_CARD}
        empty="No caller has been seen."
      />
    </section>
  )
}
