// Two roots that listen on one transport only. The caller forks the callee from this file.
import { fork } from 'node:child_process'
import { once } from 'node:events'
import { mkdtempDisposableSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { run, waitForActor } from '../../index.ts'
import { actors, answer, echo, items, pieces } from '../actors.ts'
import { serveCommands } from '../driver.ts'
import type { Subject } from '../subject.ts'

// A root without an address has to dial.
const isDialler = process.env['GREENROOM_BENCH_DIALLER'] === (process.argv[2] ?? 'caller')
const listen = isDialler ? [] : [`${process.env['GREENROOM_BENCH_SCHEME']}://127.0.0.1:0`]
const options = { mesh: 'transport', listen, profile: 'lan' } as const

async function call(): Promise<void> {
  const callee = fork(import.meta.filename, ['callee'], { execArgv: [] })
  const exited = once(callee, 'exit')
  const died = exited.then(() => Promise.reject(new Error('the answering process ended')))
  const portal = await Promise.race([waitForActor('echo'), died])
  const subject: Subject = {
    echo: (value) => portal.run(echo, value),
    pull: async (kind, take) => {
      for await (const _ of portal.run<() => AsyncGenerator<unknown>>(kind === 'items' ? items : pieces))
        if (!take()) break
    },
    ask: (question) => portal.run(answer, question),
  }
  await serveCommands(subject, died)
  callee.disconnect()
  await exited
}

if (process.argv[2] === 'callee') {
  await run(
    async () => {
      if (process.connected) await once(process, 'disconnect')
    },
    {
      ...options,
      name: 'echo',
      modules: [actors],
    },
  )
} else {
  using directory = mkdtempDisposableSync(join(tmpdir(), 'greenroom-bench-'))
  Object.assign(process.env, { XDG_RUNTIME_DIR: directory.path, XDG_STATE_HOME: join(directory.path, 'state') })
  await run(call, options)
}
