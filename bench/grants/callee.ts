// A root that is open or requires grants, as its argument says.
import { once } from 'node:events'
import { run } from '../../index.ts'
import { actors } from '../actors.ts'

const grants = process.argv[2] === 'required' ? 'required' : 'open'
const disconnected = once(process, 'disconnect')

await run(() => disconnected, { mesh: 'grants', name: grants, grants, modules: [actors], profile: 'lan' })
