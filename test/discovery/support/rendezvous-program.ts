import { openMesh } from '../../../discovery/admission/mesh-files.ts'

// A program of its own for tests with real processes: arguments are the mesh and the peer id.
const [, , mesh = '', peerId = ''] = process.argv

const { rendezvous, ledger } = await openMesh(mesh)
await rendezvous.announce({ peerId, addrs: ['/ip4/127.0.0.1/tcp/4001'], name: peerId })
const others = (await rendezvous.entries()).map((entry) => entry.peerId)
console.log(JSON.stringify({ secret: Buffer.from(ledger.newest).toString('hex'), others }))

// until the test ends it, or is gone itself
process.stdin.resume()
