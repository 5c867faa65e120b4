import type { ComponentChildren, VNode } from 'preact'
import { FEATURE_PAGES } from '../features.ts'
import { bytes, count, percent, plural, rate } from '../../../kit/page/format.ts'
import { type Host, isUnhealthy } from '../../../kit/page/hosts.ts'
import { StopButton } from '../../../kit/page/parts/acts.tsx'
import { ActorLink, ArbiterBadge, Badge, Card, Figure } from '../../../kit/page/parts/basics.tsx'
import { EventList } from '../../../kit/page/parts/event-list.tsx'
import { Icon } from '../../../kit/page/parts/icon.tsx'
import { Sparkline } from '../../../kit/page/parts/sparkline.tsx'
import { paged } from '../../../kit/page/parts/table.tsx'
import { href } from '../../../kit/page/route.ts'
import { actors, arbiter, events, hosts, nameWithHost, readings, totals, trend } from '../../../kit/page/state.ts'
import { MeshMap } from './mesh-map.tsx'

const HOSTS_A_PAGE = 12
const ACTORS_A_CARD = 6

export function Overview(): VNode {
  const [shown, pager] = paged(hosts.value, HOSTS_A_PAGE, 'hosts-page')
  return (
    <>
      <Tiles />
      {FEATURE_PAGES.map(({ MapNotes }) => MapNotes && <MapNotes />)}
      <div class="split">
        <MeshMap />
        <Card
          title="Latest events"
          aside={
            <a class="more" href={href('history')}>
              Full history
            </a>
          }
        >
          <div class="feed">
            {events.value.length === 0 ? (
              <p class="nothing">Nothing has happened yet.</p>
            ) : (
              <EventList rows={events.value} kind="brief" />
            )}
          </div>
        </Card>
      </div>
      <div class="cards">
        {shown.map((host) => (
          <HostCard key={host.root.id} host={host} />
        ))}
      </div>
      {pager}
    </>
  )
}

function Tiles(): VNode {
  const { size } = actors.value
  const { measured, unhealthy, served, failed, rss, cpu } = totals.value
  const partial = measured < size ? `${count(measured)} of ${count(size)} actors measured` : undefined
  const known = (value: number): number | undefined => (measured > 0 ? value : undefined)
  const leader = actors.value.get(arbiter.value?.id ?? '')
  const instances = hosts.value.flatMap((host) => host.instances).length
  const inHosts = instances === 0 ? '' : `, ${count(instances)} of them inside a host`
  const hostsNote = `in ${plural(hosts.value.length + instances, 'tree')}${inHosts}`
  return (
    <div class="tiles">
      <Tile
        label="Arbiter"
        to={leader ? href('actor', { id: leader.id }) : href('history', { only: 'elections' })}
        value={
          <>
            <span class="arbiter toned">
              <Icon name="crown" />
            </span>{' '}
            {leader ? nameWithHost(leader) : 'None'}
          </>
        }
        note={leader ? `term ${arbiter.value?.term}` : 'waiting for an election'}
      >
        {leader && <StopButton actor={leader} how="kill" />}
      </Tile>
      <Tile label="Actors" to={href('actors')} value={count(size)} note={hostsNote}>
        {unhealthy > 0 && (
          <a href={href('actors', { only: 'unhealthy' })}>
            <Badge tone="warn">{count(unhealthy)} unhealthy</Badge>
          </a>
        )}
      </Tile>
      <Tile
        label="Calls"
        to={href('actors', { sort: 'Served/s' })}
        value={rate(known(served))}
        note={partial ?? 'served per second'}
      >
        <Sparkline values={trend.value.map((one) => one.served)} />
      </Tile>
      <Tile
        label="Failures"
        to={href('actors', { sort: 'Failed/s' })}
        value={rate(known(failed))}
        note={partial ?? 'per second, served or made'}
      >
        <Sparkline values={trend.value.map((one) => one.failed)} tone="bad" />
      </Tile>
      <Tile
        label="Memory"
        to={href('actors', { sort: 'Memory' })}
        value={bytes(rss)}
        note={partial ?? `and ${percent(cpu)} of a CPU`}
      >
        <Sparkline values={trend.value.map((one) => one.rss)} tone="dim" />
      </Tile>
    </div>
  )
}

interface TileProps {
  readonly label: string
  readonly to: string
  readonly value: ComponentChildren
  readonly note: string
  readonly children: ComponentChildren
}

function Tile({ label, to, value, note, children }: TileProps): VNode {
  return (
    <section class="card tile" aria-label={label}>
      <h3>{label}</h3>
      <div>
        <a class="value clip" href={to}>
          {value}
        </a>
        {children}
      </div>
      <small>{note}</small>
    </section>
  )
}

function HostCard({ host: { root, tree, totals: sums } }: { host: Host }): VNode {
  const [, ...below] = tree
  const hidden = below.slice(ACTORS_A_CARD)
  const unhealthy = hidden.filter(({ actor }) => isUnhealthy(actor)).length
  const known = (value: number): number | undefined => (sums.measured > 0 ? value : undefined)
  return (
    <section class="card host" aria-label={`Root ${root.name}`}>
      <header>
        <h2>
          <ActorLink actor={root} />
        </h2>
        {isUnhealthy(root) && <Badge tone={root.tone}>{root.health}</Badge>}
        <ArbiterBadge id={root.id} />
        <small class="clip">{root.reading?.machine !== root.name && root.reading?.machine}</small>
      </header>
      <dl class="figures">
        <Figure label="calls/s">{rate(known(sums.served))}</Figure>
        <Figure label="CPU">{percent(sums.cpu)}</Figure>
        <Figure label="memory">{bytes(sums.rss)}</Figure>
      </dl>
      <ul class="rows">
        {below.length === 0 && <li class="muted">No child actors</li>}
        {below.slice(0, ACTORS_A_CARD).map(({ actor, depth }) => (
          <li key={actor.id}>
            <span class="branch" data-depth={depth - 1} style={{ '--depth': depth - 1 }}>
              <ActorLink actor={actor} />
              <ArbiterBadge id={actor.id} />
            </span>
            {isUnhealthy(actor) ? (
              <Badge tone={actor.tone}>{actor.health}</Badge>
            ) : (
              <Sparkline values={readings.get(actor.id)?.map(({ served }) => served) ?? []} />
            )}
            <small class="number">{rate(actor.reading?.served)}/s</small>
          </li>
        ))}
        {hidden.length > 0 && (
          <li>
            <a class="more" href={href('actors', { host: root.id })}>
              {count(hidden.length)} more{unhealthy > 0 && `, ${count(unhealthy)} unhealthy`}
            </a>
          </li>
        )}
        {sums.measured < tree.length && (
          <li>
            <small>
              {count(sums.measured)} of {count(tree.length)} measured
            </small>
          </li>
        )}
      </ul>
    </section>
  )
}
