import type { VNode } from 'preact'
import type { Timeline } from '../../../kit/routes/messages.ts'
import { clock, count } from '../../../kit/page/format.ts'
import { Card, ChosenActor, Empty, Filter, Segments } from '../../../kit/page/parts/basics.tsx'
import { EventList, Gaps } from '../../../kit/page/parts/event-list.tsx'
import { Icon } from '../../../kit/page/parts/icon.tsx'
import { useQuery } from '../../../kit/page/request.ts'
import { href, hrefWith, route } from '../../../kit/page/route.ts'

const HOUR_MS = 3_600_000
const SPANS = new Map([
  ['5m', HOUR_MS / 12],
  ['', HOUR_MS],
  ['1d', 24 * HOUR_MS],
])

export function History(): VNode {
  const { q: text, only, span = '', before, actor, source } = route.value.choices
  const query = { spanMs: SPANS.get(span), text, only, before, actor, live: source === 'live' }
  const { value, error } = useQuery<Timeline>('/history', query)
  return (
    <>
      <div class="toolbar">
        <h1>History</h1>
        <ChosenActor name="actor" />
        <Filter label="Filter entries" />
        <Segments
          name="only"
          options={[
            ['', 'All'],
            ['failures', 'Failures'],
            ['elections', 'Elections'],
            ['acts', 'Acts'],
          ]}
        />
        <Segments
          name="span"
          options={[
            ['5m', '5 min'],
            ['', 'Hour'],
            ['1d', 'Day'],
            ['all', 'Ever'],
          ]}
        />
        <Segments
          name="source"
          options={[
            ['', 'Recorded'],
            ['live', 'Live events'],
          ]}
        />
      </div>
      {error && (
        <Empty icon="alert" title="The history cannot be read">
          <p>{error}</p>
        </Empty>
      )}
      {!error && !value && <p class="nothing">Reading the history…</p>}
      {value && <Entries timeline={value} />}
    </>
  )
}

function Entries({ timeline }: { timeline: Timeline }): VNode {
  const { rows, older, newer, gaps } = timeline
  const total = older + rows.length + newer
  if (total === 0)
    return (
      <>
        <Gaps gaps={gaps} />
        <Empty icon="clock" title="No entries match">
          <p>
            Try a longer time or another filter. <code>greenroom up</code> records history, and so do programs with{' '}
            <code>history: true</code>.
          </p>
        </Empty>
      </>
    )
  return (
    <>
      <Gaps gaps={gaps} />
      <Chart timeline={timeline} />
      <Card
        title="Entries"
        aside={<small>{newer > 0 ? `${count(newer)} newer entries come before these` : 'newest first'}</small>}
      >
        <EventList rows={rows} kind="full" />
        <footer class="pager">
          <span>
            {count(newer + Math.sign(rows.length))}–{count(newer + rows.length)} of {count(total)}
          </span>
          <a class="button" aria-disabled={newer === 0} href={hrefWith({ before: undefined })}>
            Newest
          </a>
          <a class="button" aria-disabled={older === 0} href={hrefWith(older > 0 ? { before: rows.at(-1)?.id } : {})}>
            Older
          </a>
        </footer>
      </Card>
    </>
  )
}

/** Entries over time, above the arbiters' terms. A bar leads to its entries. */
function Chart({ timeline: { from, to, bars, terms } }: { timeline: Timeline }): VNode {
  const most = Math.max(...bars.map(({ all }) => all))
  const timeAt = (share: number): string => clock(from + share * (to - from))
  const percentAt = (at: number): number => Math.max(0, Math.min(100, (100 * (at - from)) / (to - from)))
  const key = (
    <small class="key">
      <i class="dot good" />
      entries
      <i class="dot bad" />
      failures
      <i class="dot arbiter" />
      arbiter
    </small>
  )
  return (
    <Card title="Timeline" aside={key}>
      <div class="chart">
        <div class="bars">
          {bars.map(({ all, bad, last }, index) =>
            all === 0 ? (
              <span />
            ) : (
              // The suffix makes `before` include the bar's last entry.
              <a
                href={hrefWith({ before: `${last}~` })}
                tabIndex={-1}
                title={`${timeAt(index / bars.length)}: entries ${count(all)}, failures ${count(bad)}`}
                style={{ height: `${(100 * all) / most}%` }}
              >
                {bad > 0 && <i style={{ height: `${(100 * bad) / all}%` }} />}
              </a>
            ),
          )}
        </div>
        {terms.length > 0 && (
          <div class="terms" role="group" aria-label="Arbiters">
            {terms.map(({ name, id, term, at }, index) => (
              <a
                class="badge arbiter"
                href={href('actor', { id })}
                title={`${name}, term ${term}, from ${clock(at)}`}
                style={{ left: `${percentAt(at)}%`, right: `${100 - percentAt(terms[index + 1]?.at ?? to)}%` }}
              >
                <Icon name="crown" />
                {name}, term {term}
              </a>
            ))}
          </div>
        )}
        <div class="axis">
          {[0, 1 / 3, 2 / 3, 1].map((share) => (
            <time>{timeAt(share)}</time>
          ))}
        </div>
      </div>
    </Card>
  )
}
