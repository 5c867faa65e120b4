import { InvalidArgument, LimitExceeded } from '../../node/errors/errors.ts'

/** Entries in the `meta` of a call. With more, the call throws. @limit Calls */
const MAX_META_ENTRIES = 32
/** The keys and strings in the `meta` of a call, in UTF-8. With more, the call throws. @limit Calls */
const MAX_META_BYTES = 8 * 1024

/** The `meta` of a call, as it is sent. */
export type MetaEntries = readonly (readonly [key: string, value: string | number | boolean | null])[]

/** Checks entries before they are sent, and when they arrive. @throws InvalidArgument, LimitExceeded */
export function readMeta(entries: unknown): MetaEntries {
  if (!Array.isArray(entries) || !entries.every(isEntry))
    throw new InvalidArgument('the meta of a call must be a list of [key, value]')
  const cure = 'pass larger data as an argument'
  if (entries.length > MAX_META_ENTRIES)
    throw new LimitExceeded('MAX_META_ENTRIES', `call.meta has over ${MAX_META_ENTRIES} entries: ${cure}`)
  let bytes = 0
  for (const [key, value] of entries) {
    bytes += Buffer.byteLength(key) + (typeof value === 'string' ? Buffer.byteLength(value) : 0)
    if (bytes > MAX_META_BYTES)
      throw new LimitExceeded('MAX_META_BYTES', `call.meta has over ${MAX_META_BYTES} bytes: ${cure}`)
    // The value may be a secret, so the error does not show it.
    if (value !== null && !['string', 'number', 'boolean'].includes(typeof value))
      throw new InvalidArgument(`call.meta.${key} has the type ${typeof value}: give a string, number, boolean or null`)
  }
  return entries as MetaEntries
}

function isEntry(entry: unknown): entry is [string, unknown] {
  return Array.isArray(entry) && typeof entry[0] === 'string'
}
