import { execFile } from 'node:child_process'
import { readFile } from 'node:fs/promises'
import { promisify } from 'node:util'
import { hasProcFiles, listPids, type ProcessStat, readProcFile, readStat } from '../../patterns/program/proc-files.ts'

/** Timeout for `ps`. @limit Internal */
const LIST_PROCESSES_MS = 5_000

type Relations = Pick<ProcessStat, 'pid' | 'parent' | 'group'>

/** Whose memory counts. */
export type Measured = 'process' | 'with descendants'

/**
 * Returns a function that measures the resident memory of a process, in KiB.
 *
 * @param exactAboveKb a result up to this size may count shared pages several times, which is far cheaper
 */
export function memoryMeter(pid: number, measured: Measured, exactAboveKb: number): () => Promise<number> {
  if (!hasProcFiles()) return async () => await measureByPs(pid, measured)
  if (measured === 'process') return async () => residentKb(pid)
  let known = new Map<number, Relations>()
  return async () => {
    // Only new processes are read. So a helper also keeps counting after its parent has exited.
    const all = listPids().flatMap((one) => known.get(one) ?? readStat(one) ?? [])
    const tree = treeOf(pid, all)
    known = new Map(all.map((one) => [one.pid, tree.has(one.pid) ? { ...one, parent: pid } : one]))
    return await measureByProc([...tree], exactAboveKb)
  }
}

async function measureByProc(pids: readonly number[], exactAboveKb: number): Promise<number> {
  const sizes = pids.map(residentKb)
  if (pids.length === 1 || sum(sizes) <= exactAboveKb) return sum(sizes)
  // A fork shares all pages with its parent at first, and would double the sum.
  const shares = await Promise.all(pids.map(proportionalKb))
  return Math.max(sum(shares), ...sizes)
}

function residentKb(pid: number): number {
  return Number(/^VmRSS:\s+(\d+)/m.exec(readProcFile(pid, 'status'))?.[1] ?? 0)
}

/** The resident size, with each shared page divided among its users. The kernel walks all pages for it. */
async function proportionalKb(pid: number): Promise<number> {
  // An old kernel lacks the file, and a sandboxed process hides it.
  const text = await readFile(`/proc/${pid}/smaps_rollup`, 'latin1').catch(() => '')
  return Number(/^Pss:\s+(\d+)/m.exec(text)?.[1] ?? residentKb(pid))
}

async function measureByPs(pid: number, measured: Measured): Promise<number> {
  if (process.platform === 'win32') throw new Error('Windows has neither /proc nor ps')
  const columns = ['pid', 'ppid', 'pgid', 'rss'].flatMap((name) => ['-o', `${name}=`])
  const { stdout } = await promisify(execFile)('/bin/ps', ['-A', ...columns], { timeout: LIST_PROCESSES_MS })
  const all = stdout.trim().split('\n').map(parsePsLine)
  const tree = treeOf(pid, measured === 'process' ? [] : all)
  return sum(all.filter((one) => tree.has(one.pid)).map(({ sizeKb }) => sizeKb))
}

function parsePsLine(line: string): Relations & { readonly sizeKb: number } {
  const [pid = 0, parent = 0, group = 0, sizeKb = 0] = line.trim().split(/\s+/).map(Number)
  return { pid, parent, group, sizeKb }
}

function treeOf(top: number, all: readonly Relations[]): Set<number> {
  const tree = new Set([top])
  // The loop also visits the pids that it adds.
  for (const pid of tree) {
    for (const one of all) if (one.parent === pid || one.group === pid) tree.add(one.pid)
  }
  return tree
}

function sum(sizes: readonly number[]): number {
  return sizes.reduce((total, size) => total + size, 0)
}
