import { joinMesh } from 'greenroom/web'
import { type ReactNode, StrictMode, useState, useSyncExternalStore } from 'react'
import { createRoot } from 'react-dom/client'
import type { todos } from './todos.ts'

const mesh = await joinMesh({ url: '/mesh' })

function TodoList(): ReactNode {
  const list = mesh.entity<typeof todos>('todo', mesh.user)
  const { subscribe, getSnapshot } = list.store()
  const { status, state, error } = useSyncExternalStore(subscribe, getSnapshot)
  const [problem, setProblem] = useState('')

  function save(call: Promise<unknown>): void {
    setProblem('')
    // If the function has thrown, its error is the cause.
    call.catch((failure: Error) => setProblem((failure.cause instanceof Error ? failure.cause : failure).message))
  }

  if (state === undefined) return <p>{error?.message ?? 'Loading…'}</p>
  return (
    <main>
      <form action={(form) => save(list.run('add', form.get('text') as string))}>
        <input name="text" aria-label="New item" />
        <button>Add</button>
      </form>
      {state.items.map(({ id, text, isDone }) => (
        <label key={id} style={{ display: 'block' }}>
          <input type="checkbox" checked={isDone} onChange={() => save(list.run('mark', id, !isDone))} />
          {text}
        </label>
      ))}
      <output>{status === 'stale' ? 'Reconnecting…' : problem}</output>
    </main>
  )
}

createRoot(document.querySelector('#root')!).render(
  <StrictMode>
    <TodoList />
  </StrictMode>,
)
