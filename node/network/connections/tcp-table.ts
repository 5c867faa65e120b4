import { readFile } from 'node:fs/promises'
import { type Socket, SocketAddress } from 'node:net'

/** The kernel's view of a socket that waits for the other end. */
export interface TcpBacklog {
  /** Bytes that the other end's kernel has not acknowledged. */
  readonly bytes: number
  /** Retransmissions or probes in a row that got no acknowledgement. */
  readonly timeouts: number
}

type Ends = Pick<Socket, 'localPort' | 'remoteAddress' | 'remotePort'>

/** Returns undefined if everything is acknowledged, or the system does not say. */
type TcpTable = (socket: Ends) => TcpBacklog | undefined

/** Reads Linux's table of TCP sockets, because Node offers neither `TCP_INFO` nor `TCP_USER_TIMEOUT`. */
export async function readTcpTable(): Promise<TcpTable> {
  const files = process.platform === 'linux' ? ['/proc/net/tcp', '/proc/net/tcp6'] : []
  // A sandbox may hide the files, and a kernel may lack IPv6.
  const texts = await Promise.all(files.map(async (file) => await readFile(file, 'latin1').catch(() => '')))
  return parseTcpTable(texts.join(''))
}

/** The columns: local address, remote address, state (01 is established), queues, timer, retransmits, uid, probes. */
const ROW = /^ *\d+: \w+:(\w+) (\w+):(\w+) 01 (\w+):\w+ \S+ (\w+) +\d+ +(\d+) /gm

export function parseTcpTable(text: string): TcpTable {
  const rows = new Map<string, TcpBacklog>()
  for (const [, localPort, ip, port, queued, retransmits, probes] of text.matchAll(ROW)) {
    const backlog = { bytes: fromHex(queued!), timeouts: Math.max(fromHex(retransmits!), Number(probes)) }
    if (backlog.bytes + backlog.timeouts > 0)
      rows.set(`${fromHex(localPort!)} ${ipFromHex(ip!)} ${fromHex(port!)}`, backlog)
  }
  return ({ localPort, remoteAddress, remotePort }) =>
    rows.get(`${localPort} ${remoteAddress?.replace(/%.*/, '')} ${remotePort}`)
}

function fromHex(digits: string): number {
  return Number.parseInt(digits, 16)
}

/** The kernel prints an address as 32-bit words in the machine's byte order. */
function ipFromHex(digits: string): string {
  const bytes = Buffer.from(Uint32Array.from(digits.match(/.{8}/g)!, fromHex).buffer)
  if (bytes.length === 4) return bytes.join('.')
  return new SocketAddress({ family: 'ipv6', address: bytes.toString('hex').match(/.{4}/g)!.join(':') }).address
}
