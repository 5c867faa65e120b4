// Checks deployments that come from a file or a peer.
import { isIP } from 'node:net'
import { MAX_GROUP_BYTES, MAX_GROUPS } from '../../discovery/records/metadata.ts'
import { InvalidArgument, ProtocolError } from '../../node/errors/errors.ts'
import { showGiven } from '../../node/input/read-options.ts'
import { isHostAddress } from '../../node/input/is-host-address.ts'
import * as shape from '../../node/input/shapes.ts'
import { MAX_TIMEOUT_MS } from '../../node/scopes/timeouts.ts'
import { projectShape, versionShape } from '../../features/code/shipped-shapes.ts'
import {
  ACTIVITIES,
  type DeploymentStatus,
  type DeployOrder,
  type DeployOutcome,
  type DeployProgress,
  HOST_STATES,
  type SentRelease,
  type UndeployOrder,
  type Variables,
} from './deployment.ts'
import { isDomain, MAX_DOMAINS } from './domains.ts'
import { INSTANCE_STATUS } from './instance-status.ts'
import { HOSTS, PLAN_FIELDS, ROLLOUT, VERDICT } from './plan-shapes.ts'
import { upgradeRecord, upgradeRelease } from './upgrade-record.ts'
import type { Plan, Verdict } from '../policy/plan.ts'

/** Deployments that run on one host. More are refused. @limit Deployments */
export const MAX_DEPLOYMENTS = 256
/** Addresses that a host reports for a proxy. @limit Protocol */
export const MAX_PROXY_ADDRESSES = 16

/** A deployment's name. @limit Deployments */
// Its file name can be three times as long.
const MAX_DEPLOYMENT_NAME_BYTES = 64

/** Highest `--instances`. @limit Deployments */
export const MAX_INSTANCES = 256
/** Paths of one deployment's `--persist`, of its `--discard`, and of its `--assets`. More are refused. @limit Deployments */
export const MAX_PERSISTED = 64
/** The paths that stayed behind which a release lists. Errors about others are not explained. @limit Internal */
export const MAX_LEFT_OUT = 200
/**
 * One variable of a deployment, and all of them as JSON. More is refused.
 * @limit Deployments, with MAX_VARIABLES_BYTES
 */
// Linux starts no process with a longer one.
const MAX_VARIABLE_BYTES = 127 * 1_024
const MAX_VARIABLES_BYTES = 256 * 1_024

export const VARIABLE_NAME = /^[A-Za-z_][\w.-]{0,255}$/

const word = shape.text(1, 512)
const anyPath = shape.text(0, 8_192)
const innerPath = shape.matching<string>('a path inside the version', isInnerPath)
const script = shape.text(1, 65_536)
/** It is checked as a whole, so that no error quotes a value. */
const variables = shape.matching<Variables>('a list of variables', isVariables)
const notes = shape.list(shape.string)
const settings = shape.object({
  command: shape.optional(script),
  port: shape.optional(shape.integer(1, 65_535)),
  health: shape.optional(shape.pattern("a URL's path", /^\/[!-~]{0,8192}$/)),
  healthOrigin: shape.optional(shape.pattern("a URL's origin", /^https?:\/\/[!-~]{1,512}$/)),
  domains: shape.optional(shape.list(shape.matching('a domain', isDomain), MAX_DOMAINS, 1)),
  releaseCommand: shape.optional(script),
  assets: shape.optional(shape.list(innerPath, MAX_PERSISTED)),
  instances: shape.optional(shape.integer(1, MAX_INSTANCES)),
  memoryMb: shape.optional(shape.integer(1)),
  startMs: shape.optional(shape.between(1, MAX_TIMEOUT_MS)),
  persist: shape.optional(shape.list(innerPath, MAX_PERSISTED)),
  discard: shape.optional(shape.list(anyPath, MAX_PERSISTED)),
  envFiles: shape.optional(shape.list(anyPath, MAX_PERSISTED)),
  variables: shape.optional(shape.object({ id: word, names: shape.list(word, MAX_VARIABLES_BYTES) })),
})
const start = shape.object({
  script,
  before: shape.optional(script),
  lenientBefore: shape.optional(script),
  release: shape.optional(script),
  setup: shape.optional(script),
  run: script,
  isSimple: shape.boolean,
})
const deploymentName = shape.matching<string>('a name', isDeploymentName)
const plan = shape.object({ name: deploymentName, ...PLAN_FIELDS })
const change = { name: deploymentName, serial: shape.count, hosts: HOSTS, plan }
const ordered = shape.object({
  id: word,
  serial: shape.count,
  origin: shape.optional(shape.count),
  version: versionShape,
  entry: innerPath,
  root: shape.optional(innerPath),
  start: shape.optional(start),
  leftOut: shape.optional(shape.list(shape.object({ path: anyPath, why: word }), MAX_LEFT_OUT)),
  source: shape.optional(shape.text(1, 8_192)),
  project: projectShape,
  sentWith: shape.optional(word),
  groups: shape.list(shape.utf8(1, MAX_GROUP_BYTES), MAX_GROUPS),
  main: shape.optional(word),
  drainMs: shape.integer(0, MAX_TIMEOUT_MS),
  stopFirst: shape.boolean,
  settings: shape.optional(settings),
  rollout: ROLLOUT,
})
const release = shape.map(
  shape.object({ ...ordered.fields, rollout: shape.optional(ROLLOUT), by: shape.text(0, 512), at: shape.count }),
  upgradeRelease,
)

/** The last release reports a stored record as it is, so an answer may lack the plan too. */
const RECORD_FIELDS = {
  ...change,
  plan: shape.optional(plan),
  current: shape.optional(release),
  previous: shape.optional(release),
  others: shape.optional(shape.list(release)),
  attempt: shape.optional(shape.object({ ...settings.fields, serial: shape.count })),
}
export const STORED_RECORD = shape.object({
  ...RECORD_FIELDS,
  secrets: shape.optional(shape.list(shape.object({ id: word, variables }))),
})
const DEPLOY_ORDER = shape.object({
  ...change,
  release: ordered,
  variables: shape.optional(variables),
  checksRuns: shape.boolean,
  refusesLoss: shape.optional(shape.boolean),
})
const OUTCOME = shape.object({ hasStarted: shape.boolean, notes })
const PROGRESS = shape.variant('type', [
  shape.object({ type: shape.oneOf('output'), lines: notes, skipped: shape.count }),
  shape.object({ type: shape.oneOf('ran') }),
  shape.object({ type: shape.oneOf('done'), ...OUTCOME.fields }),
])
const UNDEPLOY_ORDER = shape.object({ ...change, action: shape.oneOf('remove', 'remember', 'update') })
const SENT_RELEASE = shape.optional(shape.object({ release, variables }))
const ACTIVITY = shape.object({
  type: shape.oneOf(...ACTIVITIES),
  version: shape.optional(versionShape),
  rollout: shape.optional(ROLLOUT),
  hosts: shape.optional(HOSTS),
  leftMs: shape.optional(shape.count),
  problem: shape.optional(shape.string),
})
const FOR_PROXY = shape.object({
  named: shape.optional(shape.matching('an address', isHostAddress)),
  listening: shape.list(shape.string, MAX_PROXY_ADDRESSES),
})
const STATUSES = shape.list(
  shape.object({
    ...RECORD_FIELDS,
    // An unreadable record has its file's name.
    name: word,
    state: shape.oneOf(...HOST_STATES),
    ready: shape.optional(shape.count),
    health: shape.lenient(shape.list(INSTANCE_STATUS, MAX_INSTANCES)),
    activity: shape.lenient(ACTIVITY),
    boundTo: shape.lenient(shape.matching<string>('an IP address', (ip) => typeof ip === 'string' && isIP(ip) !== 0)),
    forProxy: shape.lenient(FOR_PROXY),
    actor: shape.optional(word),
    restarts: shape.count,
    problem: shape.optional(shape.string),
  }),
)

/** Checks a host's answer to `deployments`. @throws ProtocolError */
export function readDeployments(answer: unknown): DeploymentStatus[] {
  const malformed = (why: string): Error => new ProtocolError(`its list of deployments is malformed: ${why}`)
  return shape.read(STATUSES, answer, malformed).map(upgradeRecord)
}

/** @throws ProtocolError */
export function readOutcome(answer: unknown): DeployOutcome {
  return shape.read(OUTCOME, answer, malformedAnswer)
}

/** @throws ProtocolError */
export function readProgress(item: unknown): DeployProgress {
  return shape.read(PROGRESS, item, malformedAnswer)
}

/** Checks a host's answer to `undeploy` or `restartDeployment`. @throws ProtocolError */
export function readNotes(answer: unknown): string[] {
  return shape.read(notes, answer, malformedAnswer)
}

/** @throws ProtocolError */
export function readVariables(answer: unknown): Variables {
  return shape.read(variables, answer, malformedAnswer)
}

/** @throws ProtocolError */
export function readSentRelease(answer: unknown): SentRelease | undefined {
  return shape.read(SENT_RELEASE, answer, malformedAnswer)
}

/** @throws ProtocolError */
export function readVerdict(answer: unknown): Verdict {
  return shape.read(VERDICT, answer, malformedAnswer)
}

/** @throws InvalidArgument */
export function readPlans(plans: unknown): Plan[] {
  return shape.read(shape.list(plan), plans, malformedOrder)
}

/** Why no process can be started with these variables, if so. */
export function whyNotVariables(all: Variables): string | undefined {
  const cure = 'put such data into a file'
  for (const [name, value] of all) {
    if (value.includes('\0')) return `${name} has a zero byte: ${cure}`
    if (Buffer.byteLength(value) > MAX_VARIABLE_BYTES) return `${name} has over ${MAX_VARIABLE_BYTES} bytes: ${cure}`
  }
  if (Buffer.byteLength(JSON.stringify(all)) <= MAX_VARIABLES_BYTES) return undefined
  return `the variables have over ${MAX_VARIABLES_BYTES} bytes together: ${cure}`
}

/** @throws InvalidArgument */
export function readDeployOrder(order: unknown): DeployOrder {
  return shape.read(DEPLOY_ORDER, order, malformedOrder)
}

/** @throws InvalidArgument */
export function readUndeployOrder(order: unknown): UndeployOrder {
  return shape.read(UNDEPLOY_ORDER, order, malformedOrder)
}

/** Returns the name in the form in which it is stored. @throws InvalidArgument */
export function readDeploymentName(given: string): string {
  const name = given.normalize()
  if (isDeploymentName(name)) return name
  throw new InvalidArgument(
    `${showGiven(given)} cannot name a deployment: give --name with 1 to ${MAX_DEPLOYMENT_NAME_BYTES} bytes of text`,
  )
}

function isVariables(value: unknown): boolean {
  const pair = shape.exactTuple({ name: shape.pattern('a name', VARIABLE_NAME), value: shape.string })
  return shape.fits(shape.list(pair, MAX_VARIABLES_BYTES), value) && whyNotVariables(value as Variables) === undefined
}

function malformedAnswer(why: string): ProtocolError {
  return new ProtocolError(`its answer is malformed: ${why}`)
}

function malformedOrder(why: string): InvalidArgument {
  return new InvalidArgument(`the order is malformed: ${why}`)
}

function isDeploymentName(name: unknown): boolean {
  return (
    typeof name === 'string' && Buffer.byteLength(name) <= MAX_DEPLOYMENT_NAME_BYTES && /^[^\p{Cc}\p{Cs}]+$/u.test(name)
  )
}

export function isInnerPath(path: unknown): boolean {
  if (typeof path !== 'string' || path.length > 4_096 || /[\\:\0]/.test(path)) return false
  return path.split('/').every((part) => part !== '' && part !== '.' && part !== '..')
}
