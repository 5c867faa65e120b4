// The headline table: greenroom, a TLS socket and three rivals between two hosts.
import { prepareChildEntry } from '../../nursery/process/child-entry.ts'
import { installTools } from '../../test/support/installed.ts'
import type { Reading } from '../driver.ts'
import { startJsonEcho } from '../floors/json-echo.ts'
import type { Options } from '../options.ts'
import type { Echoer } from '../subject.ts'
import { answer } from '../timing/instruments.ts'
import { type Column, RIVALS, type Work } from './plan.ts'
import { head, type NetworkRow, printed, rowOf } from './table.ts'
import { TwoHosts, whyNoTwoHosts } from './two-hosts.ts'
import { echoTexts } from './workloads.ts'

const PACKAGES = ['@grpc/grpc-js@1.14.7', 'protomux-rpc@1.10.1', '@hyperswarm/secret-stream@6.9.2', 'zeromq@6.8.0']
/** The warm-up turn of each workload, as a multiple of a counted turn. */
const WARM_UP: Readonly<Record<Work, number>> = {
  calls: 2,
  call: 0.5,
  shorts: 4,
  short: 2,
  records: 1.5,
  texts: 3,
  stream: 0.5,
  value: 0,
  beside: 0,
  pool: 0,
}

/** Measures the chosen links, and prints each row when it is ready. */
export async function measureNetwork(options: Options, print: (line: string) => void): Promise<NetworkRow[]> {
  if (options.links.length === 0 || options.columns.length === 0) return []
  const reason = whyNoTwoHosts()
  if (reason !== undefined) {
    console.error(`the table between two hosts is skipped: ${reason}`)
    return []
  }
  const tools = options.columns.some(isRival) ? await installRivals() : undefined
  const columns = options.columns.filter((column) => !isRival(column) || tools !== undefined)
  // A root that had to build the boot bundle would count the bundler's memory.
  await prepareChildEntry()
  const rounds = Math.ceil(options.rounds / 2)
  print(`\nTWO HOSTS, over TCP: medians of ${rounds} rounds. CPU and memory are sums over both ends`)
  print('child, root: greenroom, to an actor and to its root. /root, /tls and so on: the child over that column')
  const all: NetworkRow[] = []
  for (const link of options.links) {
    await using hosts = new TwoHosts(link)
    await hosts.start(columns, tools)
    print(`\n${head(link)}`)
    for (const [work, plans] of Map.groupBy(link.rows, (plan) => plan.work)) {
      const able = work === 'short' || work === 'shorts' ? columns.filter(hasStreams) : columns
      const readings = await takeTurns(hosts, able, work, rounds, options.windowMs)
      const rows = plans.map((plan) => rowOf(link, plan, readings))
      for (const row of rows) print(printed(row))
      all.push(...rows)
    }
  }
  return all
}

function isRival(column: Column): boolean {
  return RIVALS.some((rival) => rival === column)
}

function hasStreams(column: Column): boolean {
  return column !== 'tls' && column !== 'zmq'
}

async function installRivals(): Promise<string | undefined> {
  try {
    return await installTools(...PACKAGES)
  } catch (error) {
    console.error(`the columns ${RIVALS.join(', ')} are skipped: ${(error as Error).message}`)
    return undefined
  }
}

/** Columns take turns in rotating order. Round 0 warms up. */
async function takeTurns(
  hosts: TwoHosts,
  columns: readonly Column[],
  work: Work,
  rounds: number,
  windowMs: number,
): Promise<Map<Column, Reading[]>> {
  const readings = new Map<Column, Reading[]>(columns.map((column) => [column, []]))
  await using stack = new AsyncDisposableStack()
  const fork = work === 'texts' ? stack.adopt(startJsonEcho(), async (echoer) => await echoer.close()) : undefined
  // A percentile needs one long round rather than several short ones.
  const last = work === 'beside' ? 1 : rounds
  for (let round = WARM_UP[work] === 0 ? 1 : 0; round <= last; round++) {
    for (const turn of columns.keys()) {
      const column = columns[(round + turn) % columns.length]!
      const reading = await hosts.measure(column, work, round === 0 ? WARM_UP[work] * windowMs : windowMs)
      const ratio = fork && { overFork: reading['cpu']! / (await cpuForTexts(fork, windowMs)) }
      if (round > 0) readings.get(column)!.push({ ...reading, ...ratio })
    }
  }
  return readings
}

/** Microseconds that this process and its fork spend on one echo. */
async function cpuForTexts(fork: Echoer, windowMs: number): Promise<number> {
  const cpu = async (): Promise<number> => (await fork.ask('cpu')) + (await answer('cpu'))
  const before = await cpu()
  const { done } = await echoTexts(fork, windowMs)
  return ((await cpu()) - before) / done
}
