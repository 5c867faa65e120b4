import type { VNode } from 'preact'
import { useState } from 'preact/hooks'
import { Empty } from '../../../kit/page/parts/basics.tsx'
import { href } from '../../../kit/page/route.ts'
import { connection, hello, refusal, status } from '../../../kit/page/state.ts'
import { token } from '../../../kit/page/stored.ts'

export function Locked(): VNode {
  const [problem, setProblem] = useState<string>()
  const unlock = (event: SubmitEvent): void => {
    event.preventDefault()
    const form = event.target as HTMLFormElement
    const text = (new FormData(form).get('token') as string).trim()
    const [, given, view = ''] = /(?:#token=|^(?=\w+$))(\w+)(#?\/[^\s"'>]*)?/.exec(text) ?? []
    form.reset()
    if (given === undefined) return setProblem('That has no token. The printed address contains #token=.')
    setProblem(given === token.value ? 'That token is not the one of this dashboard.' : undefined)
    location.replace(`#token=${given}${view}`)
  }
  return (
    <Empty icon="lock" title={token.value === '' ? 'This dashboard needs its token' : 'The token is not valid'}>
      <p>Paste the address that the command printed. Its token changes at each start.</p>
      <form class="toolbar" onSubmit={unlock}>
        <input
          type="password"
          name="token"
          aria-label="Address or token"
          placeholder="Address or token"
          autocomplete="off"
          required
        />
        <button>Unlock</button>
      </form>
      {problem && (
        <p class="bad toned" role="alert">
          {problem}
        </p>
      )}
    </Empty>
  )
}

export function NoMesh(): VNode {
  if (connection.value === 'lost')
    return (
      <Empty icon="alert" title="Disconnected">
        <p>
          {refusal.value ?? 'The dashboard’s server does not answer. Check that its command is running'}. Reconnecting…
        </p>
      </Empty>
    )
  if (status.value.state !== 'unreachable') return <p class="nothing">Connecting…</p>
  const mesh = hello.value?.mesh
  return (
    <Empty icon="host" title={`No root of “${mesh}” answers`}>
      <p>Start a program in this mesh, or a resident root. It will appear here.</p>
      <code>greenroom up --mesh {mesh}</code>
      <a class="button" href={href('history', { span: 'all' })}>
        Read this machine’s history
      </a>
      <small>{status.value.why}</small>
    </Empty>
  )
}
