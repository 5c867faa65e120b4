import { execFile } from 'node:child_process'
import { promisify } from 'node:util'

export interface LoadReport {
  readonly requests: number
  readonly perSecond: number
  /** wrk's lines about socket errors, timeouts and error responses. */
  readonly failures: readonly string[]
}

/** Loads a loopback port from 32 connections until `work` has ended. */
export async function underWrk(
  port: number,
  work: () => Promise<void>,
  headers: readonly string[] = [],
): Promise<LoadReport> {
  const flags = ['-t1', '-c32', '-d30m', '--timeout', '10s', ...headers.flatMap((header) => ['-H', header])]
  const running = promisify(execFile)('wrk', [...flags, `http://127.0.0.1:${port}/`])
  // wrk prints its report after a SIGINT too.
  const working = work().finally(() => running.child.kill('SIGINT'))
  const [{ stdout }] = await Promise.all([running, working])
  const requests = Number(/(\d+) requests in/.exec(stdout)?.[1])
  if (!(requests > 0)) throw new Error(`wrk got no response:\n${stdout}`)
  return {
    requests,
    perSecond: Number(/Requests\/sec:\s+(\S+)/.exec(stdout)?.[1]),
    failures: stdout.match(/(Socket errors|Non-2xx).*/g) ?? [],
  }
}
