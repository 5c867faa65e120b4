import { currentScope } from '../../../node/scopes/cancel-scope.ts'
import type { Checked } from '../../../node/input/read-options.ts'
import type { HistoryGap, HistorySourceOptions, HistoryVerification } from '../history-types.ts'
import { type ChainEnd, headOf } from '../store/batch.ts'
import { scanSegment } from '../store/scan-segment.ts'
import { MeshStores, type Store, unreadable } from './mesh-stores.ts'
import { gapsAround, type Replica, replicasIn } from './replicas.ts'

/** No id is this low. Unsealed entries cannot be verified. */
const NO_ENTRIES = { to: '' }

/** Implements `verifyHistory`. It fetches the stored bytes, so it relies on no host's own verdict. */
export async function verifyStores(options: Checked<HistorySourceOptions>): Promise<HistoryVerification> {
  await using mesh = new MeshStores(options)
  const { stores, gaps } = await mesh.survey(NO_ENTRIES)
  const found = [...gaps, ...stores.flatMap(({ listing }) => listing.gaps)]
  const logs = []
  for (const replicas of replicasIn(stores)) {
    const check = new LogCheck(found)
    for (const replica of replicas) await check.add(replica)
    const [{ log: id, host }] = replicas
    await check.compareEnd(id, stores)
    logs.push({ id, host, entries: check.entries, copies: replicas.filter(({ isCopy }) => isCopy).length })
  }
  const problems = found.filter(({ missing }) => missing === 'damaged' || missing === 'rewritten')
  return { ok: problems.length === 0, logs, problems, gaps: found.filter((gap) => !problems.includes(gap)) }
}

/** Checks the replicas of one log, each by itself and against those before it. */
class LogCheck {
  /** Intact entries in the first replica. */
  entries = 0
  readonly #found: HistoryGap[]
  /** The signed hash of each entry, and the signed head before each batch, by entry number. */
  readonly #hashes = new Map<number, string>()
  readonly #heads = new Map<number, string>()
  #next = 1
  #replicas = 0
  #isRewritten = false

  constructor(found: HistoryGap[]) {
    this.#found = found
  }

  async add(replica: Replica): Promise<void> {
    const { host, keeper, isCopy, source, segments } = replica
    const isFirst = this.#replicas++ === 0
    const gaps = gapsAround(replica).filter(({ missing }) => isFirst || missing === 'damaged')
    /** Where the numbers jump between two intact batches. */
    const jumps = new Set<number | undefined>()
    let end: ChainEnd | undefined
    try {
      for (const segment of segments)
        for (const { batch, bytes } of scanSegment(Buffer.from(await source.bytes(segment)), segment, gaps, true)) {
          const { first, prev, hashes } = batch.seal
          if (end !== undefined && first > end.next) jumps.add(end.next)
          end = { head: headOf(bytes), next: first + hashes.length }
          for (const [index, hash] of hashes.entries())
            if (differs(this.#hashes, first + index, hash)) this.#rewritten(replica, 'entry', first + index)
          if (differs(this.#heads, first, prev)) this.#rewritten(replica, 'the log up to entry', first - 1)
          if (differs(this.#heads, end.next, end.head)) this.#rewritten(replica, 'the log up to entry', end.next - 1)
          this.#next = Math.max(this.#next, end.next)
          if (isFirst) this.entries += batch.lines.filter((line) => line !== undefined).length
        }
    } catch (error) {
      currentScope().throwIfCancelled()
      this.#found.push(unreadable(keeper, error))
    }
    for (const gap of gaps) {
      if (!isCopy || gap.missing !== 'damaged') this.#found.push(gap)
      // A keeper that was away never receives the entries that expired meanwhile.
      else if (jumps.has(gap.first))
        this.#found.push({
          ...gap,
          missing: 'lost',
          why: `the copy on ${keeper} lacks entries ${gap.first} to ${gap.last}`,
        })
      else this.#found.push({ ...gap, host: keeper, why: `in its copy of the log of ${host}, ${gap.why}` })
    }
  }

  /** Finds a log that was cut short. It is listed again, because a copy may be newer than the first listing. */
  async compareEnd(log: string, stores: readonly Store[]): Promise<void> {
    const original = stores.find(({ listing }) => listing.own === log)
    const listing = await original?.source.list(NO_ENTRIES).catch(() => undefined)
    if (listing === undefined || this.#isRewritten) return
    const first = listing.segments.reduce((end, one) => (one.log === log ? Math.max(end, one.next) : end), 1)
    const last = this.#next - 1
    const why = `its log lacks entries ${first} to ${last}, which it signed and other hosts have`
    if (first <= last) this.#found.push({ missing: 'rewritten', host: listing.host, why, first, last })
  }

  /** Reports only the first difference, because all later heads differ too. */
  #rewritten({ host, keeper }: Replica, what: string, first: number): void {
    if (this.#isRewritten) return
    this.#isRewritten = true
    const why = `it rewrote its past: it signed two versions of ${what} ${first}, one of which is on ${keeper}`
    this.#found.push({ missing: 'rewritten', host, why, first })
  }
}

/** Stores a hash, and returns whether another was there. */
function differs(known: Map<number, string>, number: number, hash: string): boolean {
  const before = known.get(number)
  known.set(number, hash)
  return before !== undefined && before !== hash
}
