import { openOutput } from '../kit/output/output.ts'
import { hostRemovalSteps, remove } from './host-steps.ts'
import { launcherRemovalSteps } from './launcher.ts'
import { hostUnit, proxyUnit, readIfThere, removedUnitFile, unitFile } from './places.ts'
import { proxyRemovalSteps } from './proxy-steps.ts'
import { command, type Step, takeSteps, write } from './step.ts'

/** Stops and removes the services of a mesh. The data and the user stay. Returns the steps. @param first come before */
export async function removeServices(
  mesh: string,
  { json, dryRun }: { readonly json?: boolean; readonly dryRun?: boolean },
  first: readonly Step[] = [],
): Promise<Step[]> {
  const steps = [
    ...first,
    ...proxyRemovalSteps(mesh),
    ...hostRemovalSteps(mesh),
    ...launcherRemovalSteps(mesh),
    command('systemctl', 'daemon-reload'),
  ]
  await takeSteps(steps, dryRun === true, openOutput(json === true))
  return steps
}

export function keepUnitsSteps(mesh: string): Step[] {
  return [hostUnit(mesh), proxyUnit(mesh)].flatMap((unit) => {
    const text = readIfThere(unitFile(unit))
    return text === undefined ? [] : write(removedUnitFile(unit), text)
  })
}

export function forgetUnitsSteps(mesh: string): Step[] {
  return [hostUnit(mesh), proxyUnit(mesh)].flatMap((unit) => remove(removedUnitFile(unit)))
}
