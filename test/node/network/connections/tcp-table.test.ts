import { once } from 'node:events'
import { type AddressInfo, connect, createServer, type Socket } from 'node:net'
import { expect, test } from 'vitest'
import { parseTcpTable, readTcpTable } from '../../../../node/network/connections/tcp-table.ts'
import { eventually } from '../../../support/eventually.ts'

const HEAD = '  sl  local_address rem_address   st tx_queue rx_queue tr tm->when retrnsmt   uid  timeout inode\n'
const row = (ip: string, queued: string, retransmits: string, probes: number): string =>
  `  12: ${ip}:9C40 ${ip}:0FA1 01 ${queued}:00000000 01:00000014 ${retransmits}  1000        ${probes} 4711 2 0 20 4 30 10 -1\n`

test.each([
  ['10.9.0.1', row('0100090A', '0000001E', '0000000B', 0), { bytes: 30, timeouts: 11 }],
  ['10.9.0.1', row('0100090A', '00000000', '00000000', 3), { bytes: 0, timeouts: 3 }],
  ['10.9.0.1', row('0100090A', '00000000', '00000000', 0), undefined],
  ['10.9.0.2', row('0100090A', '0000001E', '00000001', 0), undefined],
  ['::ffff:10.9.0.1', row('0000000000000000FFFF00000100090A', '00000001', '00000000', 0), { bytes: 1, timeouts: 0 }],
  ['fe80::1%eth0', row('000080FE000000000000000001000000', '00000001', '00000002', 0), { bytes: 1, timeouts: 2 }],
])('the TCP table gives the backlog of a socket to %s (%#)', (remoteAddress, line, backlog) => {
  expect(parseTcpTable(HEAD + line)({ localPort: 40_000, remoteAddress, remotePort: 4_001 })).toEqual(backlog)
})

test.runIf(process.platform === 'linux')('a peer that does not read causes a backlog without timeouts', async () => {
  await using server = createServer({ pauseOnConnect: true }).listen(0, '127.0.0.1')
  await once(server, 'listening')
  const socket = connect((server.address() as AddressInfo).port, '127.0.0.1')
  const [accepted] = (await once(server, 'connection')) as [Socket]
  try {
    socket.write(Buffer.alloc(16_000_000))
    await eventually('the table shows it', async () => {
      const backlog = (await readTcpTable())(socket)
      return backlog !== undefined && backlog.bytes > 0 && backlog.timeouts === 0
    })
  } finally {
    socket.destroy()
    accepted.destroy()
  }
})
