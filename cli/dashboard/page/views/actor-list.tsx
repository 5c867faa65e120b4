import type { VNode } from 'preact'
import { shownGroups } from '../../../kit/output/entity-groups.ts'
import type { ActorRow } from '../../../kit/routes/messages.ts'
import { bytes, count, duration, percent, plural, rate } from '../../../kit/page/format.ts'
import { isUnhealthy, memoryOf, type TreeRow } from '../../../kit/page/hosts.ts'
import { ActorLink, ArbiterBadge, ChosenActor, Filter, Segments } from '../../../kit/page/parts/basics.tsx'
import { Sparkline } from '../../../kit/page/parts/sparkline.tsx'
import { type Column, numeric, Table } from '../../../kit/page/parts/table.tsx'
import { href, route } from '../../../kit/page/route.ts'
import { actorMatcher } from '../../../kit/page/search.ts'
import { actors, hosts, now, readings, totals } from '../../../kit/page/state.ts'

const ACTORS_A_PAGE = 50
/** Figures older than this many milliseconds are faded. */
const STALE_MS = 30_000

const COLUMNS: readonly Column<TreeRow>[] = [
  {
    title: 'Actor',
    cell: ({ actor, depth }) => (
      <span class="branch" data-depth={depth} style={{ '--depth': depth }}>
        <ActorLink actor={actor} />
        <ArbiterBadge id={actor.id} />
      </span>
    ),
  },
  {
    title: 'State',
    cell: ({ actor }) => (
      <span class={`toned ${actor.tone}`} title={actor.silent}>
        {actor.health}
      </span>
    ),
  },
  {
    title: 'Root',
    cell: ({ actor }) => (
      <a class="muted" href={href('actors', { host: actor.root })}>
        {actors.value.get(actor.root)?.name}
      </a>
    ),
  },
  { title: 'Groups and tags', cell: ({ actor }) => <Labels actor={actor} /> },
  {
    title: 'Trend',
    cell: ({ actor }) => <Sparkline values={readings.get(actor.id)?.map(({ served }) => served) ?? []} />,
  },
  numeric('Served/s', ({ actor }) => actor.reading?.served, rate),
  numeric('Made/s', ({ actor }) => actor.reading?.made, rate),
  numeric('Failed/s', ({ actor }) => actor.reading?.failed, rate, true),
  numeric('p99', ({ actor }) => actor.reading?.p99Ms, duration),
  numeric('CPU', ({ actor }) => actor.reading?.cpu, percent),
  numeric('Memory', ({ actor }) => memoryOf(actor.reading), bytes),
  numeric('Age', ({ actor }) => now.value - actor.startedAt, duration),
]

function treeOfInstance(hostTree: readonly TreeRow[], id: string): TreeRow[] {
  return hostTree.filter(({ actor }) => actor.root === id).map(({ actor, depth }) => ({ actor, depth: depth - 1 }))
}

export function ActorList(): VNode {
  const { q, host, only, sort } = route.value.choices
  const matches = actorMatcher(q)
  const isWanted = ({ actor }: TreeRow): boolean =>
    matches(actor) &&
    (only !== 'unhealthy' || isUnhealthy(actor)) &&
    (only !== 'failing' || Boolean(actor.reading?.failed)) &&
    (only !== 'hosts' || actor.parent === null)
  const all = hosts.value.flatMap(({ root, tree }) => (!host || root.id === host ? tree : treeOfInstance(tree, host)))
  const rows = q || only || sort ? all.filter(isWanted).map(({ actor }) => ({ actor, depth: 0 })) : all
  const { size } = actors.value
  const { measured } = totals.value
  return (
    <>
      <div class="toolbar">
        <h1>
          Actors{' '}
          <small>
            {rows.length < size && `${count(rows.length)} of `}
            {plural(size, 'actor')}
            {measured < size && `; ${count(measured)} measured so far`}
          </small>
        </h1>
        <ChosenActor name="host" />
        <Filter label="Filter by name, id, tag or group" />
        <Segments
          name="only"
          options={[
            ['', 'All'],
            ['hosts', 'Roots'],
            ['unhealthy', 'Unhealthy'],
            ['failing', 'Failing'],
          ]}
        />
      </div>
      <section class="card">
        <Table
          columns={COLUMNS}
          rows={rows}
          size={ACTORS_A_PAGE}
          minor={['Root', 'Groups and tags', 'Trend', 'Made/s', 'p99', 'CPU', 'Memory', 'Age']}
          empty="No actor matches."
          keyOf={({ actor }) => actor.id}
          classOf={({ actor: { reading, silent } }) =>
            silent || (reading && now.value - reading.at > STALE_MS) ? 'old' : ''
          }
        />
      </section>
    </>
  )
}

export function Labels({ actor }: { actor: ActorRow }): VNode {
  return (
    <>
      {[...shownGroups(actor).map((group) => `@${group}`), ...actor.tags].map((q) => (
        <a class="tag" href={href('actors', { q })}>
          {q}
        </a>
      ))}
    </>
  )
}
