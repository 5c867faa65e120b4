// Release 0.6.0 stored copies of clients, with their passwords, in results, shown values, arguments and journals.
// A copy has lost its class, so it is known by its shape.
import { isObject } from '../../../node/errors/is-error.ts'
import { decode } from '../../../rpc/codec/codec.ts'
import { isValueObject, ownObjects } from './is-client.ts'
import { type Extra, partsOf } from './result-copier.ts'
import { isSecretName } from './value-text.ts'

/** Where the settings are in each copy that had credentials. */
const SETTINGS = ['config', '_options']
/** The fields by which a client's parts refer to it. A user's own tree has parents too, and must stay whole. */
const BACK_REFERENCES = ['sequelize', '_client']

/** Decodes a run's stored value, and empties each copy of a client in it. */
export function decodeWithoutClients(bytes: Uint8Array): unknown {
  const value = decode(bytes)
  const text = Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length)
  if (!SETTINGS.some((name) => text.includes(name))) return value
  for (const part of partsOf(value) as Iterable<Record<string, unknown>>) {
    // A model of Sequelize has its client in this field.
    if ('dataValues' in part && hasSecretSettings(part['sequelize'])) delete part['sequelize']
    if (hasSecretSettings(part) && hasPartsOfClient(part))
      for (const key of Object.keys(part)) Reflect.deleteProperty(part, key)
  }
  return value
}

/** Finds the clients that a step has stored behind getters. A replay may still read those, but they do not leave the run. */
export function findOldClients(extras: readonly Extra[]): Set<unknown> {
  const owners = new Set(
    extras.flatMap(([kind, all, , value]) => (kind === 'method' && value === undefined ? all : [])),
  )
  for (const [kind, [owner]] of extras) if (kind === 'conversion') owners.delete(owner!)
  return new Set(owners.values().filter((owner) => !Array.isArray(owner) && !isValueObject(owner)))
}

function hasPartsOfClient(value: object): boolean {
  return ownObjects(value).some((part) => BACK_REFERENCES.some((name) => Reflect.get(part, name) === value))
}

function hasSecretSettings(part: unknown): boolean {
  if (!isObject(part)) return false
  const settings = SETTINGS.map((name): unknown => Reflect.get(part, name))
  return settings.filter(isObject).some((one) => Object.keys(one).some(isSecretName))
}
