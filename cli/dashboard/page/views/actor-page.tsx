import type { VNode } from 'preact'
import type { ActorDetail, ActorRow, Reading, Why } from '../../../kit/routes/messages.ts'
import { FEATURE_PAGES } from '../features.ts'
import { bytes, clock, count, duration, percent, rate } from '../../../kit/page/format.ts'
import { memoryOf } from '../../../kit/page/hosts.ts'
import { StopButton } from '../../../kit/page/parts/acts.tsx'
import { ActorLink, ArbiterBadge, Badge, Card, Empty, Figure } from '../../../kit/page/parts/basics.tsx'
import { Causes } from '../../../kit/page/parts/explanation.tsx'
import { Plot, type PlotKind } from '../../../kit/page/parts/plot.tsx'
import { type Column, numeric, Table } from '../../../kit/page/parts/table.tsx'
import { useQuery } from '../../../kit/page/request.ts'
import { href } from '../../../kit/page/route.ts'
import { actors, departed, detail, hello, log, now, openedId, readings } from '../../../kit/page/state.ts'
import { ActorList, Labels } from './actor-list.tsx'
import { ActorLog } from './actor-log.tsx'

const PLOTS: readonly PlotKind[] = [
  {
    title: 'Calls per second',
    show: rate,
    series: [
      ['served', 'served', 'green'],
      ['made', 'made', 'blue'],
      ['failed', 'failed', 'red'],
    ],
  },
  {
    title: 'Latency',
    show: duration,
    series: [
      ['median', 'p50Ms', 'blue'],
      ['p99', 'p99Ms', 'amber'],
    ],
  },
  {
    title: 'Memory',
    show: bytes,
    series: [
      ['process', 'rss', 'violet'],
      ['heap', 'heap', 'blue'],
    ],
  },
  { title: 'CPU', show: percent, series: [['of one core', 'cpu', 'green']] },
]
const FUNCTIONS: readonly Column<ActorDetail['functions'][number]>[] = [
  {
    title: 'Function',
    cell: ({ id, kind }) => (
      <>
        <code>{id}</code> {kind !== 'value' && <span class="tag">{kind}</span>}
      </>
    ),
  },
  numeric('Calls', ({ started }) => started, count),
  numeric('Running', ({ inFlight }) => inFlight, count),
  numeric('Failed', ({ failed }) => failed, count, true),
  numeric('Median', ({ p50Ms }) => p50Ms, duration),
  numeric('p99', ({ p99Ms }) => p99Ms, duration),
]
const ERRORS: readonly Column<ActorDetail['errors'][number]>[] = [
  {
    title: 'Error',
    cell: ({ text, functionId, caller, at }) => (
      <div class="failure">
        <span class="bad toned">{text}</span>
        <small>
          <code>{functionId}</code>, last at {clock(at)} for <ActorLink actor={caller} />
        </small>
      </div>
    ),
  },
  numeric('Times', (error) => error.count, count),
]
const STREAMS: readonly Column<ActorDetail['streams'][number]>[] = [
  {
    title: 'Function',
    cell: ({ functionId, role }) => (
      <>
        <span class="tag">{role}</span> <code>{functionId}</code>
      </>
    ),
  },
  { title: 'With', cell: ({ peer }) => <ActorLink actor={peer} /> },
  {
    title: 'Credit',
    cell: ({ credit }) =>
      credit.items > 0 && credit.bytes > 0 ? (
        `${count(credit.items)} items, ${bytes(credit.bytes)}`
      ) : (
        <span class="warn toned">none</span>
      ),
  },
  numeric('Sent', ({ sent }) => sent, count),
  numeric('Received', ({ received }) => received, count),
  numeric('Queued', ({ queued }) => queued, count),
]
const CONNECTIONS: readonly Column<ActorDetail['connections'][number]>[] = [
  { title: 'Peer', cell: ({ peer }) => <ActorLink actor={peer} /> },
  {
    title: 'Through',
    cell: ({ address, relayed, relay }) =>
      relay ? (
        <ActorLink actor={relay} />
      ) : (
        <span class="muted" title={address}>
          {relayed ? 'a relay' : address.startsWith('/unix') ? 'a local socket' : address}
        </span>
      ),
  },
]
const CHILDREN: readonly Column<ActorRow>[] = [
  { title: 'Actor', cell: (actor) => <ActorLink actor={actor} /> },
  numeric('Served/s', ({ reading }) => reading?.served, rate),
  numeric('Memory', ({ reading }) => memoryOf(reading), bytes),
]

export function ActorPage(): VNode {
  const id = openedId.value
  if (id === undefined) return <ActorList />
  const actor = actors.value.get(id)
  return actor === undefined ? <Ended key={id} id={id} /> : <Running key={id} actor={actor} />
}

function Running({ actor }: { actor: ActorRow }): VNode {
  const { id, name, tone, health, silent, startedAt, reading } = actor
  const known = detail.value?.id === id ? detail.value : undefined
  const children = [...actors.value.values()].filter(({ parent }) => parent === id)
  const empty = (text: string): string => (known ? text : 'Waiting for the actor’s answer…')
  return (
    <>
      <Path parent={actor.parent} />
      <div class="toolbar">
        <div class="title">
          <h1>{name}</h1>
          <Badge tone={tone}>{health}</Badge>
          <ArbiterBadge id={id} />
          <span>
            <Labels actor={actor} />
          </span>
        </div>
        {!hello.value?.mayAct && (
          <small>
            Read-only: <code>--act</code> adds controls
          </small>
        )}
        <a class="button" href={href('history', { actor: id, span: 'all' })}>
          Its history
        </a>
        <StopButton actor={actor} how="drain" />
        <StopButton actor={actor} how="cancel" />
        <StopButton actor={actor} how="kill" />
      </div>
      {silent && (
        <p class="note" role="alert">
          {name} {health === 'private' ? 'requires a grant' : 'is busy or out of reach'}: {silent}
        </p>
      )}
      {FEATURE_PAGES.map(({ ActorNotes }) => ActorNotes && <ActorNotes actor={actor} />)}
      <Plots samples={readings.get(id)} />
      <div class="split">
        <div class="stack">
          <Card title="Functions">
            <Table
              name="functions"
              columns={FUNCTIONS}
              minor={['Running', 'Median']}
              rows={known?.functions ?? []}
              empty={empty('It exposes no functions.')}
            />
          </Card>
          {known && (known.errors.length > 0 || known.errorsMissing) && (
            <Card title="Latest errors">
              <Table
                name="errors"
                columns={ERRORS}
                rows={known.errors}
                size={5}
                empty={`Not shown: ${known.errorsMissing}.`}
              />
            </Card>
          )}
          <ActorLog id={id} level={known?.logLevel} />
          <Card title="Streams">
            <Table
              name="streams"
              columns={STREAMS}
              minor={['Credit', 'Queued']}
              rows={known?.streams ?? []}
              empty={empty('No stream is open.')}
            />
          </Card>
          {Boolean(known?.leftOut) && (
            <p class="note">The actor has {count(known?.leftOut)} more streams and connections than it lists.</p>
          )}
        </div>
        <div class="stack">
          <Card title="About">
            <dl class="facts">
              <Figure label="Started">
                {clock(startedAt)}, {duration(now.value - startedAt)} ago
              </Figure>
              {known?.facts.map(([label, value]) => (
                <Figure label={label}>{value}</Figure>
              ))}
              {FEATURE_PAGES.map(({ ActorFigures }) => ActorFigures && <ActorFigures actor={actor} />)}
              {Boolean(reading?.patterns.length) && (
                <Figure label="Uses">
                  {reading?.patterns
                    .map((one) => `${one.kind} ${one.name}`)
                    .map((q) => (
                      <a class="tag" href={href('pools', { q })}>
                        {q}
                      </a>
                    ))}
                </Figure>
              )}
            </dl>
          </Card>
          {children.length > 0 && (
            <Card title="Children">
              <Table name="children" columns={CHILDREN} rows={children} empty="" keyOf={(child) => child.id} />
            </Card>
          )}
          <Card title="Connections">
            <Table
              name="connections"
              columns={CONNECTIONS}
              rows={known?.connections ?? []}
              empty={empty('It has no connections.')}
            />
          </Card>
        </div>
      </div>
    </>
  )
}

/** The page knows only the actors that have ended while it was open. The server knows earlier ones. */
function Ended({ id }: { id: string }): VNode {
  const why = useQuery<Why>('/why', { actor: id })
  const last = departed.value.find((one) => one.id === id)
  if (last === undefined && why.value?.state === 'absent')
    return (
      <Empty icon="search" title="No such actor">
        <p>The mesh has no actor “{id}”, and no record of one that has ended.</p>
        <a class="button" href={href('actors')}>
          List the actors
        </a>
      </Empty>
    )
  const name = last?.name ?? why.value?.actor.name
  const parent = last?.parent ?? why.value?.parent?.id
  const namesakes = [...actors.value.values()].filter((one) => one.name === name)
  // The parent may have restarted too.
  const successor = namesakes.findLast((one) => one.parent === parent) ?? namesakes.at(-1)
  return (
    <>
      <Path parent={parent} />
      <div class="toolbar">
        <div class="title">
          <h1>{name ?? id}</h1>
          <Badge tone="bad">not in the mesh</Badge>
        </div>
        {successor && (
          <a class="button" href={href('actor', { id: successor.id })}>
            Open the running {successor.name}
          </a>
        )}
        <a class="button" href={href('history', { actor: id, span: 'all' })}>
          Its history
        </a>
      </div>
      <Card title="Why it ended">
        <Causes {...why} />
      </Card>
      {readings.has(id) && <Plots samples={readings.get(id)} />}
      {log.value.actor === id && log.value.lines.length > 0 && <ActorLog id={id} level={undefined} />}
    </>
  )
}

function Plots({ samples = [] }: { samples: readonly Reading[] | undefined }): VNode {
  return (
    <div class="cards plots">
      {PLOTS.map((kind) => (
        <Plot kind={kind} samples={samples} />
      ))}
    </div>
  )
}

/** Links to an actor's ancestors. */
function Path({ parent }: { parent: string | null | undefined }): VNode {
  const above = new Set<ActorRow>()
  const find = (id: typeof parent): ActorRow | undefined => actors.value.get(id ?? '')
  for (let one = find(parent); one !== undefined && !above.has(one); one = find(one.parent)) above.add(one)
  return (
    <nav class="path" aria-label="Ancestors">
      <a href={href('actors')}>Actors</a>
      {[...above].reverse().map(({ id, name }) => (
        <a href={href('actor', { id })}>{name}</a>
      ))}
    </nav>
  )
}
