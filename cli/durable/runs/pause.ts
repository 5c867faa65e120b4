// The subcommands that pause and resume a workflow. Each returns the exit code.
import { readKey } from '../../kit/input/read-key.ts'
import { withMesh } from '../../kit/mesh/with-mesh.ts'
import { visible } from '../../kit/output/text.ts'
import type { PauseAct } from '../../../durable/admin/builtins.ts'
import { showKey } from '../show-stored.ts'
import { changePause, readQueue, requireWorkflow } from './ask-runs.ts'
import type { RunsOptions } from './declare.ts'
import { printPauses } from './show-pauses.ts'

type Options = RunsOptions[PauseAct]

const OUTCOMES = { pause: 'is paused: running steps finish, and no other begins', resume: 'is not paused now' }

export async function pause(workflow: string, tenant: string | undefined, options: Options): Promise<number> {
  return await change('pause', workflow, tenant, options)
}

export async function resume(workflow: string, tenant: string | undefined, options: Options): Promise<number> {
  return await change('resume', workflow, tenant, options)
}

async function change(act: PauseAct, workflow: string, given: string | undefined, options: Options): Promise<number> {
  const tenant = given === undefined ? null : readKey(given, 'the tenant')
  const name = tenant === null ? visible(workflow) : `the tenant ${showKey(tenant)} of ${visible(workflow)}`
  return await withMesh(options, async (meshView, output) => {
    await requireWorkflow(meshView, workflow)
    await changePause(meshView, act, workflow, tenant)
    if (output.json) await output.document({ workflow, tenant, act })
    else await output.line(`${name} ${OUTCOMES[act]}`)
    // Shows what is still paused, so that the user notices a mistyped tenant.
    if (act === 'resume' && tenant !== null) printPauses(workflow, await readQueue(meshView, workflow), output)
  })
}
