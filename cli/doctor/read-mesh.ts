import { hostname } from 'node:os'
import type { Portal } from '../../index.ts'
import { type MemberSnapshot, readVitals } from '../../observe.ts'
import { readMesh as readMeshFiles } from '../../discovery/admission/mesh-files.ts'
import { askAll } from '../../nursery/inspect/ask-all.ts'
import { dialFailure } from '../kit/mesh/dial-failure.ts'
import type { MeshView } from '../kit/mesh/mesh-view.ts'
import { isOutward, type MeshFacts, type RootFacts } from './mesh.ts'

/** Maximum roots examined, oldest first. */
const MAX_EXAMINED = 256
/** Maximum addresses dialled per root. */
const MAX_DIALS = 8

/** Reads each root's vitals and dials its addresses. */
export async function readMesh(meshView: MeshView, timeoutMs: number): Promise<Omit<MeshFacts, 'joined' | 'programs'>> {
  const roots = meshView
    .members()
    .filter(({ parent }) => parent === null)
    .slice(0, MAX_EXAMINED)
  const answers = await askAll(roots, async (root) => await examine(meshView.portal(root)), timeoutMs)
  const local = new Set((await readMeshFiles(meshView.mesh)).roots.map(({ peerId }) => peerId))
  const facts = await Promise.all(
    roots.map(async (member, i): Promise<RootFacts> => {
      const answer = answers[i]!
      const { value, silent } = answer
      // Two machines may have one host name.
      const isHere = local.has(member.id)
      const { vitals, rttMs, skew } = value ?? {}
      return {
        member,
        isHere,
        vitals,
        rttMs,
        skew,
        silent,
        isRefused: answer.silent !== undefined && answer.isRefused,
        dials: await dialAll(member, isHere && vitals !== undefined),
      }
    }),
  )
  return { snapshot: meshView.snapshot(), roots: facts, host: hostname() }
}

async function examine(
  portal: Portal,
): Promise<Pick<RootFacts, 'rttMs' | 'skew'> & { vitals: NonNullable<RootFacts['vitals']> }> {
  const rttMs = await portal.ping()
  // The first reading only starts the sampling of the event loop.
  await readVitals(portal)
  await new Promise((resolve) => setTimeout(resolve, MEASURE_MS))
  const asked = Date.now()
  const vitals = await readVitals(portal)
  const error = (Date.now() - asked) / 2
  return { vitals, rttMs, skew: { ms: vitals.at - asked - error, error } }
}

/** Milliseconds for which the event loops of the roots are watched. */
const MEASURE_MS = 600

async function dialAll({ addresses }: MemberSnapshot, isHere: boolean): Promise<RootFacts['dials']> {
  const tried = addresses.filter((address) => isHere || isOutward(address)).slice(0, MAX_DIALS)
  const dials = await Promise.all(tried.map(async (address) => ({ address, failed: await dialFailure(address) })))
  return dials.flatMap(({ address, failed }) => (failed === 'no TCP' ? [] : [{ address, failed }]))
}
