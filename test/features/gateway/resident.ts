import { ROOT_IS_UP } from '../../support/lines.ts'
import { type Program } from '../../support/program.ts'

export const UP = 'up --mesh market --name peer --listen /ip4/127.0.0.1/tcp/0 --profile loopback'.split(' ')

/** Waits until a program that runs {@link UP} is up. Disposing stops it. */
export async function up(peer: Program): Promise<AsyncDisposable> {
  await peer.waitForLine(ROOT_IS_UP, 30_000)
  return {
    [Symbol.asyncDispose]: async () => {
      peer.kill('SIGTERM')
      await peer.waitForExit()
    },
  }
}
