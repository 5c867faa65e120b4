import { CommandError, EXIT } from '../kit/command-error.ts'
import { showName } from '../kit/output/text.ts'
import { compareHosts, distinctHosts, includesHost } from '../../deploy/policy/placement.ts'
import type { HostRef } from '../../deploy/policy/plan.ts'
import { type Hosts, selectedHosts, whyAbsent } from '../../deploy/rollout/hosts.ts'
import type { Deployment } from '../../deploy/status/merged-deployment.ts'
import { readSelector } from './find-typed.ts'

interface RunningHosts {
  /** In the order of their names. */
  readonly running: readonly HostRef[]
  /** A sentence for each host that was meant, but is away or silent. */
  readonly missed: readonly string[]
}

/** The hosts of `--on` that run a deployment; default all that do. @throws CommandError `NO_SUCH_HOST` if there is none */
export function runningHosts(on: readonly string[] | undefined, deployment: Deployment, hosts: Hosts): RunningHosts {
  const all = deployment.records.filter(({ status }) => status.current !== undefined).map(({ host }) => host)
  const selector = on && readSelector(on, hosts, deployment)
  const meant = selector === undefined ? distinctHosts([...all, ...deployment.hosts]) : selectedHosts(selector, hosts)
  const running = all.filter((host) => includesHost(meant, host)).toSorted(compareHosts)
  const away = meant.filter((host) => !includesHost(deployment.up, host))
  const missed = away.map((host) => `${showName(host)} ${whyAbsent(hosts, host)}`)
  const idle = selector?.hosts.find((host) => !includesHost([...all, ...away], host))
  if (running.length > 0 && idle === undefined) return { running, missed }
  const where = all.length === 0 ? 'no host that is up' : `only ${all.map(showName).join(', ')}`
  throw new CommandError(
    'NO_SUCH_HOST',
    EXIT.noActor,
    [`${deployment.name} runs on ${where}`, ...missed].join(', and '),
  )
}
