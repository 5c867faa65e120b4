// What a deploy, a rollback or a restart reports while it runs. This folder prints nothing.
import type { ProjectVersion } from '../../features/code/scan/project.ts'
import type { Uploaded } from '../../features/code/transfer/upload.ts'
import type { HostRef } from '../policy/plan.ts'
import type { DeployOutcome, Ordered } from '../records/deployment.ts'

/** A `text` is for the user, and may hold a host's control characters. */
export type RolloutEvent =
  | { readonly type: 'uploading'; readonly host: HostRef; readonly bytes: number; readonly totalBytes: number }
  /** The host has the code. `sent.files` is 0 if it had all of it before. */
  | { readonly type: 'uploaded'; readonly host: HostRef; readonly sent: Uploaded<ProjectVersion> }
  /** The host is told to run the release. */
  | { readonly type: 'changing'; readonly host: HostRef; readonly release: Ordered }
  | { readonly type: 'running command'; readonly host: HostRef; readonly command: string }
  | { readonly type: 'ran command' }
  /** What the release command has printed, after some lines that were `skipped`. */
  | { readonly type: 'output'; readonly host: HostRef; readonly lines: readonly string[]; readonly skipped: number }
  | { readonly type: 'restarted'; readonly host: HostRef; readonly notes: readonly string[] }
  /** The change takes long. It may wait `startMs` for a new instance, and `drainMs` for the old release, if any. */
  | { readonly type: 'slow'; readonly host: HostRef; readonly startMs: number; readonly drainMs: number | undefined }
  | { readonly type: 'changed'; readonly host: HostRef; readonly release: Ordered; readonly outcome: DeployOutcome }
  | { readonly type: 'on trial'; readonly hosts: readonly HostRef[]; readonly ms: number }
  /** Explains a step. */
  | { readonly type: 'note'; readonly text: string }
  /** Something that the user may have to act on. */
  | { readonly type: 'warning'; readonly text: string }

/** It must not throw. */
export type OnEvent = (event: RolloutEvent) => void
