import { describeError } from '../../node/errors/errors.ts'
import { decodeUtf8 } from '../../node/input/decode-utf8.ts'
import { areaLog } from '../../node/actor/log.ts'
import { ipOf } from '../../node/network/connections/local-interfaces.ts'
import { isExternalAddress, isRelayed } from '../../node/network/connections/multiaddrs.ts'
import type { PeerHint } from '../core/state/input.ts'
import type { Discovery, Observation } from '../shell/discovery.ts'
import { readPrivateFile, replacePrivateFile } from '../../node/files/private-files.ts'
import * as v from '../../node/input/shapes.ts'
import { rosterSaveDelayMs } from '../records/save-delay.ts'
import type { Entry, Rendezvous } from '../rendezvous/rendezvous.ts'

/** Maximum remote roots whose addresses are saved. @limit Internal */
export const MAX_KEPT_ROOTS = 64
/** Maximum size of the file that holds them. @limit Internal */
export const MAX_ADDRESS_BOOK_BYTES = 128 * 1024
/**
 * How many of them are seeds at the start. Dials of more dead roots would delay the links to live ones.
 * @limit Internal
 */
export const MAX_KEPT_SEEDS = 16
/** Changes are batched for this long before they are saved. */
const KEEP_ADDRESSES_MS = 1_000

/** A root's last known addresses. */
export interface KeptRoot {
  readonly peerId: string
  readonly addrs: readonly string[]
  /** For messages. Older releases did not save it. */
  readonly name?: string | undefined
}

const keptRoot: v.Shape<KeptRoot> = v.object({ peerId: v.string, addrs: v.list(v.string), name: v.optional(v.string) })

export interface AddressBookOptions {
  readonly path: string
  readonly discovery: Pick<Discovery, 'feed' | 'hint' | 'onEvent' | 'state' | 'self'>
  /** Lists the local roots, which need not be saved. */
  readonly rendezvous: Pick<Rendezvous, 'entries' | 'known'>
}

/**
 * Saves the addresses of remote roots and uses them as seeds after a restart, when the inviting root may be gone.
 * HashiCorp Serf's snapshots do the same.
 */
export class AddressBook {
  readonly #options: AddressBookOptions
  readonly #unlisten: () => void
  #saved = ''
  #saveTimer: NodeJS.Timeout | undefined
  #written: Promise<void> = Promise.resolve()

  private constructor(options: AddressBookOptions) {
    this.#options = options
    this.#unlisten = options.discovery.onEvent((event) => this.#onEvent(event))
  }

  static async open(options: AddressBookOptions): Promise<AddressBook> {
    const book = new AddressBook(options)
    const roots = await readAddressBook(options.path)
    book.#saved = JSON.stringify(roots)
    options.discovery.feed({ type: 'remembered', roots })
    options.discovery.hint(roots.slice(0, MAX_KEPT_SEEDS).map((root) => ({ ...root, eager: true })))
    book.#saveSoon()
    return book
  }

  async close(): Promise<void> {
    this.#unlisten()
    if (this.#saveTimer !== undefined) this.#save()
    await this.#written
  }

  #onEvent(event: Observation): void {
    if (event.type !== 'up' && event.type !== 'updated' && event.type !== 'down') return
    if (event.record.parent === undefined) this.#saveSoon()
  }

  #saveSoon(): void {
    // The more addresses are saved already, the less a restart needs the new ones.
    const extraMs = rosterSaveDelayMs(this.#options.discovery.state.remembered.length)
    this.#saveTimer ??= setTimeout(() => this.#save(), KEEP_ADDRESSES_MS + extraMs)
  }

  #save(): void {
    clearTimeout(this.#saveTimer)
    this.#saveTimer = undefined
    this.#written = this.#written.then(async () => {
      try {
        await this.#write()
      } catch (error) {
        areaLog('discovery').warn(`addresses of other roots could not be saved: ${describeError(error)}`)
      }
    })
  }

  /** Live roots come before saved ones, and old ones before young. */
  async #write(): Promise<void> {
    const { path, discovery, rendezvous } = this.#options
    const others = [...discovery.state.registry.roots()].filter(
      ({ peerId, addrs }) => peerId !== discovery.self.id && hasOwnPort(addrs),
    )
    const without = (entries: readonly Entry[]): typeof others => {
      const here = new Set(entries.map(({ peerId }) => peerId))
      return others.filter(({ peerId }) => !here.has(peerId))
    }
    if (without(rendezvous.known).length === 0) return
    // The record of a local root may arrive before its entry has been read.
    const present = without(await rendezvous.entries()).sort((a, b) => a.inc - b.inc)
    if (present.length === 0) return
    // The file has what other programs of this machine saw, and the memory has what could not be saved.
    const known = [...present, ...(await readAddressBook(path)), ...discovery.state.remembered].filter(
      ({ peerId }) => !discovery.state.banned.has(peerId),
    )
    const roots = chooseKept(known)
    discovery.feed({ type: 'remembered', roots })
    const text = JSON.stringify(roots)
    if (text === this.#saved) return
    await replacePrivateFile(path, text)
    this.#saved = text
  }
}

/** Puts live roots first in the address book of a machine where no root keeps it. The file is a cache, so it never throws. */
export async function addToAddressBook(path: string, roots: readonly KeptRoot[]): Promise<void> {
  const live = roots
    .filter(({ addrs }) => hasOwnPort(addrs))
    .toSorted((a, b) => Number(b.addrs.some(isExternalAddress)) - Number(a.addrs.some(isExternalAddress)))
  const saved = await readAddressBook(path)
  const text = JSON.stringify(chooseKept([...live, ...saved]))
  if (text === JSON.stringify(saved)) return
  try {
    await replacePrivateFile(path, text)
  } catch (error) {
    areaLog('discovery').debug(`addresses of other roots could not be saved: ${describeError(error)}`)
  }
}

/** The first root of each machine, then the others, as far as they fit into the file. */
function chooseKept(known: readonly KeptRoot[]): KeptRoot[] {
  const roots = firstOfEach(known, ({ peerId }) => peerId)
  const machines = firstOfEach(roots, ({ peerId, addrs }) => ipOf(addrs[0] ?? '') ?? peerId)
  const kept = [...new Set([...machines, ...roots])]
    .slice(0, MAX_KEPT_ROOTS)
    .map(({ peerId, addrs, name }) => ({ peerId, addrs, name }))
  while (Buffer.byteLength(JSON.stringify(kept)) > MAX_ADDRESS_BOOK_BYTES) kept.pop()
  return kept
}

/** The remembered roots that are dialled at a start. */
export async function readKeptSeeds(path: string, ledger: { banOf(peerId: string): unknown }): Promise<PeerHint[]> {
  const roots = await readAddressBook(path)
  return roots
    .filter(({ peerId }) => ledger.banOf(peerId) === undefined)
    .slice(0, MAX_KEPT_SEEDS)
    .map((root) => ({ ...root, eager: true }))
}

/** A root that other machines reach only through a relay is no way into the mesh. Its relay is. */
function hasOwnPort(addrs: readonly string[]): boolean {
  const external = addrs.filter(isExternalAddress)
  return external.length > 0 ? !external.every(isRelayed) : addrs.length > 0
}

function firstOfEach(roots: readonly KeptRoot[], keyOf: (root: KeptRoot) => string): KeptRoot[] {
  return [...Map.groupBy(roots, keyOf).values()].map(([first]) => first!)
}

/** The file is only a cache, so an unreadable one counts as empty. */
export async function readAddressBook(path: string): Promise<KeptRoot[]> {
  try {
    const bytes = await readPrivateFile(path, MAX_ADDRESS_BOOK_BYTES)
    const roots: unknown = bytes === undefined ? [] : JSON.parse(decodeUtf8(bytes, 'the address book'))
    return Array.isArray(roots) ? roots.flatMap((root) => v.tryRead(keptRoot, root) ?? []).slice(0, MAX_KEPT_ROOTS) : []
  } catch (error) {
    areaLog('discovery').warn(`${path} cannot be read: ${describeError(error)}`)
    return []
  }
}
