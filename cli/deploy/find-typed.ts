// Finds hosts and deployments by what the user typed.
import { CommandError, EXIT } from '../kit/command-error.ts'
import { readWhere } from '../kit/input/where.ts'
import { findOne, splitNames } from '../kit/mesh/find-one.ts'
import { showName, visible } from '../kit/output/text.ts'
import { unquote } from '../../node/input/unquote.ts'
import { distinctHosts, selects } from '../../deploy/policy/placement.ts'
import type { Selector } from '../../deploy/policy/plan.ts'
import { type Hosts, mentionSilent } from '../../deploy/rollout/hosts.ts'
import { findSource, nameOfModule } from '../../deploy/rollout/source.ts'
import { deploymentRows } from '../../deploy/status/deployment-rows.ts'
import type { Deployment } from '../../deploy/status/merged-deployment.ts'

/**
 * Reads `--on`. A name may be that of a host that is away.
 *
 * @throws CommandError `NO_SUCH_HOST`, `AMBIGUOUS`, `BAD_WHERE`
 */
export function readSelector(on: readonly string[], { members }: Hosts, deployment: Deployment): Selector {
  const known = distinctHosts([...members, ...deployment.hosts])
  const noHost = (what: string): CommandError => {
    const others = members.length === 0 ? '' : `there are ${members.map(showName).join(', ')}; `
    const message = `no host that accepts code ${visible(what)}: ${others}'greenroom up --allow-code' starts one`
    return new CommandError('NO_SUCH_HOST', EXIT.noActor, message)
  }
  const isName = (word: string): boolean => known.some(({ name }) => name === word)
  const wheres = on.filter((word) => word.includes('=') && !isName(word))
  const names = splitNames(
    on.filter((word) => !wheres.includes(word)),
    known.map(({ name }) => name),
  )
  const named = names.map((name) => {
    try {
      return findOne(known, name)
    } catch (error) {
      throw (error as CommandError).code === 'NO_SUCH_ACTOR' ? noHost(`is called '${name}'`) : error
    }
  })
  const where = wheres.flatMap(readWhere)
  const isAnyMatch = members.some((member) => selects({ hosts: [], where }, member))
  if (!isAnyMatch && (where.length > 0 || named.length === 0)) throw noHost(`matches '${wheres.join()}'`)
  return { hosts: distinctHosts(named), where }
}

/** Finds a deployment by its name, file or folder. Without any, it must be the only one. @throws CommandError */
export function findName(given: string | undefined, hosts: Hosts): string {
  const names = [...new Set(deploymentRows(hosts.answers).map(({ name }) => name))]
  const wanted = given === undefined ? undefined : unquote(given).normalize()
  const [found, other] = wanted === undefined ? names : [meaningsOf(wanted).find((one) => names.includes(one))]
  if (found !== undefined && other === undefined) return found
  const what = wanted === undefined ? 'name a deployment' : `no host that is up has a deployment '${wanted}'`
  const message = `${what}: there are ${names.join(', ') || 'none'}${mentionSilent(hosts)}`
  throw new CommandError('NO_SUCH_DEPLOYMENT', EXIT.noActor, message)
}

/** The names that a word may stand for, the likeliest first. */
function* meaningsOf(word: string): Generator<string> {
  yield word
  yield (findSource(word)?.defaultName ?? nameOfModule(word)).normalize()
}
