import { computed } from '@preact/signals'
import type { VNode } from 'preact'
import type { FeaturePage } from '../../kit/page/feature-page.ts'
import { clock, count, plural, rate } from '../../kit/page/format.ts'
import { ActorLink, Badge, Empty, Filter } from '../../kit/page/parts/basics.tsx'
import { Icon } from '../../kit/page/parts/icon.tsx'
import { paged } from '../../kit/page/parts/table.tsx'
import { href, route } from '../../kit/page/route.ts'
import { textMatcher } from '../../kit/page/search.ts'
import { actors, latest } from '../../kit/page/state.ts'
import type { DeploymentCard, DeploymentOnHost, DeployUpdate } from '../messages.ts'

const CARDS_A_PAGE = 12
const HOSTS_A_CARD = 10

const deployments = computed(() => {
  const update: DeployUpdate = latest.value
  return update.deployments
})

export const deployPage: FeaturePage = {
  view: { path: 'deployments', label: 'Deployments', Page: Deployments, isUsed: () => Boolean(deployments.value) },
}

function Deployments(): VNode {
  const { q } = route.value.choices
  const { cards = [], gaps = [] } = deployments.value ?? {}
  const matches = textMatcher(q)
  const wanted = cards.filter(({ name, hosts }) =>
    hosts.some(({ host, state, version }) => matches([name, host.name, state, version].join(' '))),
  )
  const [shown, pager] = paged(wanted, CARDS_A_PAGE, 'page')
  return (
    <>
      <div class="toolbar">
        <h1>Deployments</h1>
        <Filter label="Filter by name, host or state" />
      </div>
      {gaps.map((gap) => (
        <p class="note">{gap}</p>
      ))}
      {shown.length === 0 && (
        <Empty icon="host" title={q ? 'Nothing matches' : 'No deployments'}>
          <p>
            <code>greenroom deploy</code> runs a project or a module on hosts that were started with{' '}
            <code>--allow-code</code>.
          </p>
        </Empty>
      )}
      {shown.map((card) => (
        <Deployment key={card.name} {...card} />
      ))}
      {pager}
    </>
  )
}

function Deployment({ name, notes, current, total, hosts }: DeploymentCard): VNode {
  const needsCare = ({ tone }: DeploymentOnHost): boolean => tone === 'warn' || tone === 'bad'
  // Hosts that need attention must be on the first page.
  const sorted = [...hosts.filter(needsCare), ...hosts.filter((one) => !needsCare(one))]
  const [shown, pager] = paged(sorted, HOSTS_A_CARD, `${name}-page`)
  return (
    <section class="card pattern deployment" aria-label={`Deployment ${name}`}>
      <header>
        <Icon name="host" />
        <h2 class="clip">{name}</h2>
        <small>
          current on {count(current)} of {plural(total, 'host')}
        </small>
      </header>
      {notes.map(({ text, tone }) => (
        <p class={`${tone} toned`}>{text}</p>
      ))}
      <ul>
        {shown.map((one) => (
          <OnHost key={one.host.id} {...one} />
        ))}
      </ul>
      {pager}
    </section>
  )
}

function OnHost({ host, state, tone, version, previous, actor, at, by, restarts, problem }: DeploymentOnHost): VNode {
  const running = actors.value.get(actor ?? '')
  return (
    <li>
      <ActorLink actor={host} />
      <span>
        <Badge tone={tone}>{state}</Badge>
      </span>
      <code title={previous === null ? undefined : `The previous version is ${previous}`}>{version}</code>
      <small>
        {at !== null && `${clock(at)} by ${by}`}
        {restarts > 0 && <span class="bad toned">, {plural(restarts, 'restart')}</span>}
      </small>
      {running && (
        <a class="more" href={href('actor', { id: running.id })} data-actor={running.id} title="Open its actor">
          {rate(running.reading?.served)} calls/s
        </a>
      )}
      {problem && <p class={`${tone === 'bad' ? 'bad' : 'warn'} toned`}>{problem}</p>}
    </li>
  )
}
