import type { VNode } from 'preact'
import { useEffect, useErrorBoundary } from 'preact/hooks'
import { clock } from '../../kit/page/format.ts'
import { FEATURE_PAGES } from './features.ts'
import { KEYS, overlay, showOverlay } from './keys.ts'
import { Badge, Empty } from '../../kit/page/parts/basics.tsx'
import { Dialog } from '../../kit/page/parts/dialog.tsx'
import { Icon } from '../../kit/page/parts/icon.tsx'
import { SearchDialog } from './search-dialog.tsx'
import { Toasts } from '../../kit/page/parts/toasts.tsx'
import { Explanation } from '../../kit/page/parts/explanation.tsx'
import { choose, href, route } from '../../kit/page/route.ts'
import { actors, connection, hello, latest, now, refusal, status } from '../../kit/page/state.ts'
import { toggleTheme } from '../../kit/page/stored.ts'
import { VIEWS } from './view-list.ts'
import { ActorPage } from './views/actor-page.tsx'
import { Locked, NoMesh } from './views/no-data.tsx'

export function App(): VNode {
  const { view, choices } = route.value
  const isLocked = connection.value === 'locked'
  const close = (): void => showOverlay(undefined)
  return (
    <>
      {(view !== 'stage' || actors.value.size === 0 || isLocked) && <Header />}
      {isLocked ? (
        <main>
          <Locked />
        </main>
      ) : (
        <Main key={view} view={view} />
      )}
      {overlay.value === 'search' && <SearchDialog onClose={close} />}
      {overlay.value === 'help' && (
        <Dialog title="Keyboard" onClose={close}>
          <dl class="facts">
            {KEYS.map(([keys, what]) => (
              <div>
                <dt>
                  {keys.split(' ').map((key) => (
                    <kbd>{key}</kbd>
                  ))}
                </dt>
                <dd>{what}</dd>
              </div>
            ))}
          </dl>
        </Dialog>
      )}
      {choices['why'] && !isLocked && (
        <Dialog title="Why it ended" onClose={() => choose({ why: undefined })}>
          <Explanation key={choices['why']} actor={choices['why']} />
        </Dialog>
      )}
      <Toasts />
      <FeatureData />
    </>
  )
}

function FeatureData(): null {
  for (const { useData } of FEATURE_PAGES) useData?.()
  return null
}

function Header(): VNode {
  const mesh = hello.value?.mesh
  const current = route.value.view === 'actor' ? 'actors' : route.value.view
  useEffect(() => {
    document.title = mesh === undefined ? 'greenroom' : `${mesh} · greenroom`
  }, [mesh])
  const [tone, text] = (
    {
      live: ['good', 'Live'],
      connecting: ['dim', 'Connecting'],
      unreachable: ['warn', 'No mesh'],
      lost: ['bad', 'Disconnected'],
      locked: ['dim', 'Locked'],
    } as const
  )[connection.value === 'open' ? status.value.state : connection.value]
  return (
    <header class="top">
      <a class="brand" href="#/">
        <img src="/icon.svg" alt="" width="26" height="26" />
        <b>greenroom</b>
        {mesh && <span class="clip">{mesh}</span>}
      </a>
      <nav aria-label="Views">
        {VIEWS.filter(({ path, isUsed }) => path === current || (isUsed?.() ?? true)).map(({ path, label }) => (
          <a href={href(path)} aria-current={path === current && 'page'}>
            {label}
          </a>
        ))}
      </nav>
      <button class="search" aria-label="Search" onClick={() => showOverlay('search')}>
        <Icon name="search" />
        <span>Search</span>
        <kbd>/</kbd>
      </button>
      <span role="status" aria-label="Connection">
        <Badge tone={tone}>{text}</Badge>
      </span>
      <button class="plain" aria-label="Light or dark" title="Light or dark" onClick={toggleTheme}>
        <Icon name="theme" />
      </button>
      <button class="plain wide-only" aria-label="Keyboard" title="Keyboard" onClick={() => showOverlay('help')}>
        <Icon name="keyboard" />
      </button>
    </header>
  )
}

function Main({ view }: { view: string }): VNode {
  const [error, retry] = useErrorBoundary()
  const Page = view === 'actor' ? ActorPage : VIEWS.find(({ path }) => path === view)?.Page
  // This machine's history can be read without a running mesh.
  const hasHistory = view === 'history' && connection.value === 'open'
  if (error)
    return (
      <main>
        <Empty icon="alert" title="This view cannot be drawn">
          <p>{String(error)}</p>
          <button onClick={retry}>Try again</button>
        </Empty>
      </main>
    )
  if (Page === undefined)
    return (
      <main>
        <Empty icon="search" title="There is no such page">
          <a class="button" href="#/">
            Go to the map
          </a>
        </Empty>
      </main>
    )
  if (actors.value.size === 0 && !hasHistory)
    return (
      <main>
        <NoMesh />
      </main>
    )
  const trouble = hasHistory ? undefined : troubleNow()
  return (
    <>
      {trouble && (
        <p class="banner" role="alert">
          <Icon name="alert" />
          <span>
            <b>{trouble}.</b> This is the state at {clock(now.value)}. Reconnecting…
          </span>
        </p>
      )}
      {!trouble && latest.value.waits && (
        <p class="banner" role="alert">
          <b>No arbiter:</b> {latest.value.waits}
        </p>
      )}
      <main class={trouble && 'stale'}>
        <Page />
      </main>
    </>
  )
}

function troubleNow(): string | undefined {
  if (connection.value === 'lost') return refusal.value ?? 'The dashboard’s server does not answer'
  return status.value.state === 'unreachable' ? `No root answers: ${status.value.why}` : undefined
}
