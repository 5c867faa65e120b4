import { chooseMesh, type MeshChoice } from '../mesh/choose-mesh.ts'
import { describeFailure, exitCodeOf } from '../command-error.ts'
import { judgeBoot } from '../doctor/boot.ts'
import { type Finding, problem, SEVERITIES, type Severity } from '../doctor/finding.ts'
import { judgeMachine, readMachine } from '../doctor/machine.ts'
import { judgeMesh } from '../doctor/mesh.ts'
import { readMesh } from '../doctor/read-mesh.ts'
import { EXIT } from '../exit-code.ts'
import { lookInto } from '../mesh/with-mesh.ts'
import { openOutput, type Output } from '../output/output.ts'

/** Milliseconds that each root has to say how it is. */
export const EXAMINE_MS = 3_000

/** What `doctor --json` prints. */
export interface DoctorReport {
  /** Null when the contexts would say which, and cannot be read. */
  readonly mesh: string | null
  /** The worst of what was found. */
  readonly severity: Severity
  readonly findings: readonly Finding[]
}

export interface DoctorOptions extends MeshChoice {
  readonly json?: boolean
  readonly timeout?: number
  readonly port?: number
  /** Also what is well. */
  readonly verbose?: boolean
  /** A warning is a failure. */
  readonly strict?: boolean
}

/** Looks at this machine and the mesh, and says what is wrong and what to do; gives 1 when something is broken. */
export async function doctor(options: DoctorOptions): Promise<number> {
  const output = openOutput(options.json === true)
  const mesh = meantMesh(options)
  const machine = await readMachine(mesh, options.port)
  const findings: Finding[] = [...judgeMachine(machine), await judgeBoot()]
  let code = 0
  if (mesh !== undefined)
    try {
      code = await lookInto(options, async (sight) => {
        const facts = await readMesh(sight, options.timeout ?? EXAMINE_MS)
        findings.push(...judgeMesh({ ...facts, joined: machine.mesh?.joined === true }))
      })
    } catch (error) {
      findings.push(problem('mesh', `mesh '${mesh}' cannot be looked into`, describeFailure(error)))
    }
  // interrupted
  if (code !== 0) return code
  const severity = worstOf(findings)
  if (output.json) await output.document({ mesh: mesh ?? null, severity, findings } satisfies DoctorReport)
  else await show(mesh, severity, findings, options.verbose === true, output)
  return severity === 'problem' || (options.strict === true && severity === 'warning') ? EXIT.failed : EXIT.done
}

/** Undefined when the contexts cannot be used, which is a finding. @throws CommandError when the options make no sense */
function meantMesh(options: MeshChoice): string | undefined {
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
  const well = findings.filter(({ severity }) => severity === 'ok').length
  const words = {
    ok: 'all is well',
    note: 'all is well',
    warning: 'something needs care',
    problem: 'something is broken',
  }
  const what = mesh === undefined ? 'this machine' : `mesh '${mesh}'`
  await output.line(`${what}: ${words[worst]} (${well} of ${findings.length} checks without a finding)`)
}
