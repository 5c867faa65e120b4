import { joinMesh, waitForActor } from 'greenroom'
import { greet } from './peer.ts'

const mesh = await joinMesh({ mesh: 'hello', name: 'web' })
const portal = await waitForActor('bob-child')
console.log(await portal.run(greet, 'web'))
await mesh.leave()
