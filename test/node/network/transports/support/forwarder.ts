import { existsSync } from 'node:fs'
import { join } from 'node:path'
import { execute } from '../../../../support/installed.ts'
import { hasTools, startTool } from '../../../../support/tool.ts'

export const hasLibnng = hasTools('cc') && existsSync('/usr/include/nng/nng.h')

/** Compiles and starts nng's own forwarder. Disposal kills it. */
export async function startForwarder(
  directory: string,
  protocol: 'pair' | 'req',
  listen: string,
  dial: string,
): Promise<{ readonly url: string } & AsyncDisposable> {
  await execute('cc', [join(import.meta.dirname, 'forwarder.c'), '-o', 'forwarder', '-lnng'], directory)
  await using stack = new AsyncDisposableStack()
  const [, port] = await stack
    .use(startTool(join(directory, 'forwarder'), protocol, listen, dial))
    .waitFor(/port (\d+)\n/)
  return Object.assign(stack.move(), { url: listen.replace(/:0$/, `:${port}`) })
}
