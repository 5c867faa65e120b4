import '../node/system/check-node-version.ts'
import '../node/system/check-launcher.ts'

// # Testing
// See docs/guides/testing.md.
export type { ChaosReport, Fault, FaultKind, FaultResult } from '../features/chaos/fault.ts'
export { ChaosFailed, type ChaosOptions, runChaos } from './chaos.ts'
export { cutOff } from './cut-off.ts'
export { eventually } from './eventually.ts'
export { fakeClock, type FakeClock, type FakeClockOptions } from './fake-clock.ts'
export { watchLeftovers } from './process-watcher.ts'
export { type LiveProcess, type ProcessWatcher, watchProcesses } from './process-watcher.ts'
export type { TestActor } from './test-actor.ts'
export { openTestMesh, type TestMesh } from './test-mesh.ts'
export type { TestActorOptions, TestMeshOptions } from './test-options.ts'
export type { CheckWorkflowsOptions, WorkflowFaultKind } from './workflows/check-options.ts'
export { checkWorkflows, WorkflowCheckFailed, type WorkflowCheckReport } from './workflows/check-workflows.ts'
