import { MAX_NAME_BYTES } from '../../node/input/actor-name.ts'
import * as option from '../../node/input/option-types.ts'
import type { OptionType } from '../../node/input/read-options.ts'
import type { GrantPolicy } from './grant-state.ts'

const text = option.string(MAX_NAME_BYTES)
const time = option.integer(Number.MIN_SAFE_INTEGER, Number.MAX_SAFE_INTEGER)

export const revokedType: OptionType<GrantPolicy['revoked']> = option.list((entry, path) => {
  const [id, why, expires] = option.list((field) => field, 3)(entry, path)
  return [text(id, path), text(why, path), time(expires, path)] as const
})

/** Validates the policy in a spawn order. @throws InvalidArgument */
export function readPolicy(given: unknown): GrantPolicy {
  const { authorities, revoked } = option.record(given, 'grants') ?? {}
  return {
    authorities: option.list((entry, path) => {
      const { key, name } = option.record(entry, path) ?? {}
      return { key: text(key, path), name: text(name, path) }
    }, 256)(authorities, 'grants.authorities'),
    revoked: revokedType(revoked, 'grants.revoked'),
  }
}
