import { ProtocolError } from '../../node/errors/errors.ts'
import { MAX_HOLES, NODE } from './encode-graph.ts'
import { COST, HeapMeter } from './heap-budget.ts'
import { indexCost } from './record-shape.ts'
import { setOwn } from './set-own.ts'

const URL_BYTES_PER_CHARACTER = 9

/** Rebuilds a value from a peer's node list. @throws ProtocolError if the list is malformed, LimitExceeded from the meter */
export function fromGraph(wire: unknown, meter: HeapMeter = new HeapMeter()): unknown {
  if (!Array.isArray(wire) || wire.length === 0) throw wrong()
  meter.noteGraph()
  return new GraphReader(wire, meter).read()
}

/** Creates all objects first and then links them, so deep nesting needs no recursion. */
class GraphReader {
  readonly #nodes: readonly unknown[]
  readonly #values: unknown[]
  readonly #meter: HeapMeter
  #holes = 0

  constructor(nodes: readonly unknown[], meter: HeapMeter) {
    this.#nodes = nodes
    this.#meter = meter
    for (const node of nodes) meter.spend(COST.slot + (Array.isArray(node) ? costOf(node) : 0))
    this.#values = nodes.map(shell)
  }

  read(): unknown {
    for (const [id, node] of this.#nodes.entries()) if (Array.isArray(node)) this.#complete(id, node)
    for (const [id, node] of this.#nodes.entries()) if (Array.isArray(node)) this.#fill(this.#values[id], node)
    return this.#values[0]
  }

  /** Creates the objects whose constructors need other, primitive nodes. */
  #complete(id: number, node: readonly unknown[]): void {
    if (node[0] === NODE.boxed) {
      const inner = this.#primitive(node[1])
      // Many URLs may share one text, and each gets an escaped copy.
      if (node[2] === 'URL') this.#meter.spend(URL_BYTES_PER_CHARACTER * String(inner).length)
      this.#values[id] = node[2] === 'URL' ? new URL(String(inner)) : Object(inner)
    } else if (node[0] === NODE.regExp) {
      const source = this.#primitive(node[1])
      if (typeof source !== 'string' || typeof node[2] !== 'string') throw wrong()
      this.#meter.spend(COST.pattern * source.length)
      this.#values[id] = new RegExp(source, node[2])
    }
  }

  #fill(value: unknown, node: readonly unknown[]): void {
    switch (node[0]) {
      case NODE.array:
        for (let i = 1; i < node.length; i++) (value as unknown[]).push(this.#at(node[i]))
        return
      case NODE.set:
        for (let i = 1; i < node.length; i++) (value as Set<unknown>).add(this.#at(node[i]))
        return
      case NODE.map:
        this.#pairs(node, 1, (key, item) => (value as Map<unknown, unknown>).set(key, item))
        return
      case NODE.object:
        this.#meter.spend(this.#indexCost(node))
        this.#pairs(node, 1, (key, item) => define(value as object, key, item))
        return
      case NODE.oddArray:
        this.#fillOddArray(value as unknown[], node)
    }
  }

  #fillOddArray(array: unknown[], node: readonly unknown[]): void {
    const length = node[1]
    if (typeof length !== 'number' || !(length >= 0 && length < 2 ** 32) || !Number.isInteger(length)) throw wrong()
    this.#holes += Math.max(0, length - (node.length - 2) / 2)
    if (this.#holes > MAX_HOLES) throw new ProtocolError(`a value has more than ${MAX_HOLES} holes`)
    this.#meter.spend(COST.slot * length)
    array.length = length
    this.#pairs(node, 2, (key, item) => {
      if (key === 'length') throw wrong()
      define(array, key, item)
    })
    if (array.length !== length) throw wrong()
  }

  #indexCost(node: readonly unknown[]): number {
    const keys: string[] = []
    this.#pairs(node, 1, (key) => {
      if (typeof key === 'string') keys.push(key)
    })
    return indexCost(keys)
  }

  #pairs(node: readonly unknown[], from: number, take: (key: unknown, item: unknown) => void): void {
    if ((node.length - from) % 2 !== 0) throw wrong()
    for (let i = from; i < node.length; i += 2) take(this.#at(node[i]), this.#at(node[i + 1]))
  }

  #at(id: unknown): unknown {
    if (typeof id !== 'number' || !(id >= 0 && id < this.#values.length) || !Number.isInteger(id)) throw wrong()
    return this.#values[id]
  }

  #primitive(id: unknown): unknown {
    const value = this.#at(id)
    if (value === null || value === undefined || typeof value === 'object') throw wrong()
    return value
  }
}

/** Estimates the heap bytes of a node's value. */
function costOf(node: readonly unknown[]): number {
  switch (node[0]) {
    case NODE.array:
      // An array that grows has spare slots.
      return COST.collection + 2 * COST.slot * node.length
    case NODE.object:
      return COST.object + (COST.entry / 2) * node.length
    case NODE.set:
      return COST.collection + COST.entry * node.length
    case NODE.utf16:
    case NODE.float16:
      return COST.buffer + bytesOf(node).byteLength
    case NODE.boxed:
    case NODE.regExp:
      return COST.instance
    default:
      return COST.collection + (COST.entry / 2) * node.length
  }
}

/** Creates a node's value, leaving containers empty. */
function shell(node: unknown): unknown {
  if (!Array.isArray(node)) return node
  switch (node[0]) {
    case NODE.array:
    case NODE.oddArray:
      return []
    case NODE.object:
      return {}
    case NODE.map:
      return new Map()
    case NODE.set:
      return new Set()
    case NODE.negativeZero:
      return -0
    case NODE.utf16:
      return Buffer.from(bytesOf(node)).toString('utf16le')
    case NODE.float16:
      return new Float16Array(new Uint8Array(bytesOf(node)).buffer)
    case NODE.boxed:
    case NODE.regExp:
      return undefined
    default:
      throw wrong()
  }
}

function bytesOf(node: readonly unknown[]): Uint8Array<ArrayBuffer> {
  const bytes = node[1]
  if (bytes instanceof Uint8Array && bytes.byteLength % 2 === 0) return bytes as Uint8Array<ArrayBuffer>
  throw wrong()
}

function define(object: object, key: unknown, value: unknown): void {
  if (typeof key !== 'string') throw wrong()
  setOwn(object, key, value)
}

const wrong = (): ProtocolError => new ProtocolError('a value graph has the wrong shape')
