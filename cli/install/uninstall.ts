import { openOutput } from '../output/output.ts'
import { hostRemovalSteps } from './host-steps.ts'
import { proxyRemovalSteps } from './proxy-steps.ts'
import { command, type Step, takeSteps } from './step.ts'

/** Stops and removes the services of a mesh. The data and the user stay. Returns the steps. */
export async function removeServices(
  mesh: string,
  { json, dryRun }: { readonly json?: boolean; readonly dryRun?: boolean },
): Promise<Step[]> {
  const steps = [...proxyRemovalSteps(mesh), ...hostRemovalSteps(mesh), command('systemctl', 'daemon-reload')]
  await takeSteps(steps, dryRun === true, openOutput(json === true))
  return steps
}
