// Checks deployments that come from a file or a peer.
import { ProtocolError } from '../../node/errors/errors.ts'
import * as shape from '../../node/input/shapes.ts'
import { type DeploymentStatus, HOST_STATES } from './deployment.ts'

/** Deployments on one host, and hosts of one deployment. More are refused. @limit Shipping, with MAX_DEPLOYMENT_HOSTS */
export const MAX_DEPLOYMENTS = 256
export const MAX_DEPLOYMENT_HOSTS = 1_024

const word = shape.text(1, 1_024)
const release = shape.object({
  id: word,
  serial: shape.count,
  version: shape.pattern('a version id', /^[0-9a-f]{64}$/),
  entry: shape.matching<string>('a path inside the version', isInnerPath),
  project: shape.pattern('a file URL that ends in a slash', /^file:\/\/.{0,4096}\/$/),
  groups: shape.list(word, 64),
  main: shape.optional(word),
  drainMs: shape.integer(0, 2 ** 31 - 1),
  stopFirst: shape.boolean,
  by: shape.text(0, 1_024),
  at: shape.count,
})

export const RECORD = shape.object({
  name: word,
  serial: shape.count,
  hosts: shape.list(shape.object({ name: word, id: word }), MAX_DEPLOYMENT_HOSTS),
  current: shape.optional(release),
  previous: shape.optional(release),
})

const STATUSES = shape.list(
  shape.object({
    ...RECORD.fields,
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

function isInnerPath(path: unknown): boolean {
  if (typeof path !== 'string' || path.length > 4_096 || /[\\:\0]/.test(path)) return false
  return path.split('/').every((part) => part !== '' && part !== '.' && part !== '..')
}
