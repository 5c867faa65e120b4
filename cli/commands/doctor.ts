import { chooseMesh, type MeshChoice } from '../kit/mesh/choose-mesh.ts'
import { describeFailure, EXIT, exitCodeOf } from '../kit/command-error.ts'
import { judgeBoot, judgeMachine, readMachine } from '../doctor/machine.ts'
import { judgeIdentity, readIdentities, readRestarts } from '../doctor/clones.ts'
import { judgeMesh } from '../doctor/mesh.ts'
import { readMesh } from '../doctor/read-mesh.ts'
import { withMesh, withMeshName } from '../kit/mesh/with-mesh.ts'
import { openOutput, type Output } from '../kit/output/output.ts'
import type { InspectOptions } from '../declare/inspect.ts'
import type { MeshView } from '../kit/mesh/mesh-view.ts'
import { FEATURE_VIEWS } from '../feature-views/features.ts'
import { type Finding, ok, problem, SEVERITIES, type Severity } from '../kit/views/finding.ts'

/** Default timeout per root, in milliseconds, besides the time for its first reply. */
const EXAMINE_MS = 3_000

/** The output of `doctor --json`. */
export interface DoctorReport {
  /** Null when the mesh depends on a contexts file that cannot be read. */
  readonly mesh: string | null
  /** The highest severity among the findings. */
  readonly severity: Severity
  readonly findings: readonly Finding[]
}

/** Checks this machine and the mesh, and prints findings with remedies. Returns 1 if there is a problem. */
export async function doctor(options: InspectOptions['doctor']): Promise<number> {
  const output = openOutput(options.json === true)
  const mesh = tryChooseMesh(options)
  const machine = await readMachine(mesh, options.port)
  const findings: Finding[] = [...judgeMachine(machine), await judgeBoot()]
  let code = 0
  if (mesh !== undefined)
    try {
      code = await withMesh(options, async (meshView) => {
        // A guest cannot dial the roots.
        if (machine.mesh?.guest === true) {
          findings.push(ok('gateway', 'the gateway admits this guest'))
          return
        }
        const { timeout = meshView.replyMs + EXAMINE_MS } = options
        const [facts, restarts, ofFeatures] = await Promise.all([
          readMesh(meshView, timeout),
          readRestarts(meshView, timeout),
          checkFeatures(meshView, timeout),
        ])
        const { joined = false, programs = 0 } = machine.mesh ?? {}
        findings.push(...judgeMesh({ ...facts, joined, programs }), ...ofFeatures)
        findings.push(...(await readIdentities(mesh, facts.roots, restarts, timeout)).flatMap(judgeIdentity))
      })
    } catch (error) {
      findings.push(problem('mesh', `mesh '${mesh}' cannot be inspected`, describeFailure(error)))
      code = await withMeshName(options, async () => {
        for (const { doctor: checks } of FEATURE_VIEWS)
          findings.push(...((await checks?.withoutMesh?.(mesh, options.timeout ?? EXAMINE_MS)) ?? []))
      })
    }
  // Interrupted by a signal.
  if (code !== 0) return code
  const severity = worstOf(findings)
  if (output.json) await output.document({ mesh: mesh ?? null, severity, findings } satisfies DoctorReport)
  else await show(mesh, severity, findings, options.verbose === true, output)
  return severity === 'problem' || (options.strict === true && severity === 'warning') ? EXIT.failed : EXIT.done
}

async function checkFeatures(meshView: MeshView, timeoutMs: number): Promise<Finding[]> {
  const checks = FEATURE_VIEWS.flatMap((view) => view.doctor?.mesh ?? [])
  const findings = await Promise.all(checks.map(async (check) => await check(meshView, timeoutMs)))
  return findings.flat()
}

/** Returns undefined if the contexts are unreadable, which a later check reports. Usage errors still throw. */
function tryChooseMesh(options: MeshChoice): string | undefined {
  try {
    return chooseMesh(options)
  } catch (error) {
    if (exitCodeOf(error) === EXIT.usage) throw error
    return undefined
  }
}

export function worstOf(findings: readonly Finding[]): Severity {
  return SEVERITIES[findings.reduce((worst, { severity }) => Math.max(worst, SEVERITIES.indexOf(severity)), 0)] ?? 'ok'
}

async function show(
  mesh: string | undefined,
  worst: Severity,
  findings: readonly Finding[],
  all: boolean,
  output: Output,
): Promise<void> {
  const shown = findings.filter(({ severity }) => all || severity !== 'ok')
  for (const severity of SEVERITIES.toReversed())
    for (const { check, severity: own, what, remedy } of shown) {
      if (own !== severity) continue
      await output.line(`${own.padEnd(7)}  ${check}: ${what}`)
      if (remedy !== null) for (const line of remedy.split('\n')) await output.line(`         → ${line}`)
    }
  const passed = findings.filter(({ severity }) => severity === 'ok').length
  const words = {
    ok: 'all is well',
    note: 'all is well',
    warning: 'there are warnings',
    problem: 'something is broken',
  }
  const what = mesh === undefined ? 'this machine' : `mesh '${mesh}'`
  await output.line(`${what}: ${words[worst]} (${passed} of ${findings.length} checks without a finding)`)
}
