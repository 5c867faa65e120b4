import { fileURLToPath } from 'node:url'
import { expect, test } from 'vitest'
import { execute } from '../../support/installed.ts'

const SERVER = fileURLToPath(new URL('./fixtures/embedded-server.ts', import.meta.url))

// The second flag selects an AsyncLocalStorage in which enterWith changes a snapshot.
test.each(['--async-context-frame', '--no-async-context-frame'])(
  'enterWith in a served function reaches no other call, with %s',
  async (flag) => {
    const printed = await execute(process.execPath, [SERVER], import.meta.dirname, { env: { NODE_OPTIONS: flag } })
    expect(JSON.parse(printed)).toEqual({ own: ['start', 'start', 'start'], child: [null, null, null], pooled: [null] })
  },
)
