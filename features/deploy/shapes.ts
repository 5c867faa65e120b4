// Checks deployments that come from a file or a peer.
import { MAX_GROUP_BYTES, MAX_GROUPS } from '../../discovery/records/metadata.ts'
import { InvalidArgument, ProtocolError } from '../../node/errors/errors.ts'
import { showGiven } from '../../node/input/read-options.ts'
import * as shape from '../../node/input/shapes.ts'
import { MAX_TIMEOUT_MS } from '../../node/scopes/timeouts.ts'
import { projectShape, versionShape } from '../code/shipped-shapes.ts'
import { type DeploymentStatus, type DeployOrder, HOST_STATES, type UndeployOrder } from './deployment.ts'

/** Deployments on one host, and hosts of one deployment. More are refused. @limit Shipping, with MAX_DEPLOYMENT_HOSTS */
export const MAX_DEPLOYMENTS = 256
const MAX_DEPLOYMENT_HOSTS = 1_024

/** A deployment's name. @limit Shipping */
// Its file name can be three times as long.
const MAX_DEPLOYMENT_NAME_BYTES = 64

const word = shape.text(1, 512)
const change = {
  name: shape.matching<string>('a name', isDeploymentName),
  serial: shape.count,
  hosts: shape.list(shape.object({ name: word, id: word }), MAX_DEPLOYMENT_HOSTS),
}
const ordered = shape.object({
  id: word,
  serial: shape.count,
  origin: shape.optional(shape.count),
  version: versionShape,
  entry: shape.matching<string>('a path inside the version', isInnerPath),
  source: shape.optional(shape.text(1, 8_192)),
  project: projectShape,
  sentWith: shape.optional(word),
  groups: shape.list(shape.utf8(1, MAX_GROUP_BYTES), MAX_GROUPS),
  main: shape.optional(word),
  drainMs: shape.integer(0, MAX_TIMEOUT_MS),
  stopFirst: shape.boolean,
})
const release = shape.object({ ...ordered.fields, by: shape.text(0, 512), at: shape.count })

export const RECORD = shape.object({ ...change, current: shape.optional(release), previous: shape.optional(release) })
const DEPLOY_ORDER = shape.object({ ...change, release: ordered })
const UNDEPLOY_ORDER = shape.object({ ...change, action: shape.oneOf('remove', 'remember', 'update') })
const STATUSES = shape.list(
  shape.object({
    ...RECORD.fields,
    // An unreadable record has its file's name.
    name: word,
    state: shape.oneOf(...HOST_STATES),
    actor: shape.optional(word),
    restarts: shape.count,
    problem: shape.optional(shape.string),
  }),
)

/** Checks a host's answer to `deployments`. @throws ProtocolError */
export function readDeployments(answer: unknown): DeploymentStatus[] {
  return shape.read(STATUSES, answer, (why) => new ProtocolError(`its list of deployments is malformed: ${why}`))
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

function malformedOrder(why: string): InvalidArgument {
  return new InvalidArgument(`the order is malformed: ${why}`)
}

function isDeploymentName(name: unknown): boolean {
  return (
    typeof name === 'string' && Buffer.byteLength(name) <= MAX_DEPLOYMENT_NAME_BYTES && /^[^\p{Cc}\p{Cs}]+$/u.test(name)
  )
}

function isInnerPath(path: unknown): boolean {
  if (typeof path !== 'string' || path.length > 4_096 || /[\\:\0]/.test(path)) return false
  return path.split('/').every((part) => part !== '' && part !== '.' && part !== '..')
}
