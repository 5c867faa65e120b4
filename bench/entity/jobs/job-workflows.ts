import { expose, type Flow, type Workflow, workflow } from '../../../index.ts'
import { AT_ONCE } from '../workflow-rivals.ts'
import { jobsRun, work } from './work.ts'

export type Job = Workflow<[tenant: string]>

const oneStep = (flow: Flow, _tenant: string): Promise<void> => flow.step('step', work)

export const job: Job = workflow(import.meta, 'job', oneStep, { limits: { atOnce: AT_ONCE } })
export const deletedJob: Job = workflow(import.meta, 'deleted', oneStep, { limits: { atOnce: AT_ONCE }, keepMs: 0 })
export const tenantJob: Job = workflow(import.meta, 'tenant', oneStep, {
  limits: { by: (tenant) => tenant, atOnce: 1 },
})

export const jobCounts = expose(import.meta, { jobsRun }, 'job-counts')
