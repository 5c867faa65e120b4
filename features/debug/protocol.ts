import type { ActorRef } from '../../node/errors/errors.ts'
import type { TimedSecret } from '../../node/network/security/mesh-secrets.ts'
import type { Target } from '../../rpc/caller/target.ts'
import type { Shipped } from '../code/shipped.ts'
import type { ChainTerms } from '../grants/grant-guard.ts'

/*
 * Three parties take part in debugging. The actor's thread runs the user's code. The agent is a thread beside it, with
 * an inspector session and a libp2p node of its own, so it works while the actor is paused. A viewer calls the agent.
 */

/** The namespace of {@link AgentService}. */
export const AGENT_NAMESPACE = 'greenroom-debug'
/** The key of the global symbol under which the agent finds {@link InspectorEntry}. */
export const INSPECTOR_ENTRY = 'greenroom.debug'
/** The name of the script whose `debugger` statement asks the agent to keep the current frames. */
export const CAPTURE_SCRIPT = 'greenroom:breakpoint'
/** Evaluated in a frame, this closure keeps access to the frame's variables. */
export const FRAME_CLOSURE = '($code, $actor, $args, $error) => eval($code)'
/** Positions in the memory that an actor in the program's terminal shares with its agent. */
export const TERMINAL_FLAGS = { prompts: 0, hasPrinted: 1 } as const

export const PURPOSES = ['prompt', 'stuck', 'attach', 'profile', 'heap'] as const
export type Purpose = (typeof PURPOSES)[number]

/** The argument of the built-ins `debug` and `debugChild`. */
export interface DebugRequest {
  readonly purpose: Purpose
  /** The requester's name, for the history. */
  readonly as?: string | undefined
  /** Shows that the requester is the same user on this machine. */
  readonly proof?: Uint8Array | undefined
  /** Peer id of the program's terminal, which is admitted instead of the requester, here and in all later children. */
  readonly terminal?: string | undefined
  readonly terminalAddresses?: readonly string[] | undefined
  /** The peers to which the requester's agent has connected, so that the terminal can reach it. */
  readonly meetAt?: readonly Target[] | undefined
}

/** An agent's address. */
export interface AgentTarget extends Target {
  /** The relays to which it connects for its viewer. */
  readonly meetAt: readonly Target[]
}

/** A position in the user's source, after source maps. Lines count from 1. */
export interface Frame {
  readonly name: string
  readonly file: string
  readonly line: number
}

export interface ScopedFrame extends Frame {
  /** Missing if the variables are gone. */
  readonly locals?: readonly string[]
  /** Variables of enclosing functions and of the module. */
  readonly outer?: readonly string[]
}

/** A frame of a calling actor. An actor without a viewer knows only the function, and leaves `file` empty. */
interface CallerFrame extends Frame {
  readonly actor: string
  readonly host: string
}

export interface HoldReport {
  readonly callers: readonly CallerFrame[]
  /** Descriptions of the deadlines that wait. */
  readonly held: readonly string[]
}

/** `error` and `breakpoint` stop one task, and `pause` the whole thread. `running` stands for the actor itself. */
type StopKind = 'error' | 'breakpoint' | 'pause' | 'running'

export interface Stop extends HoldReport {
  readonly id: string
  readonly kind: StopKind
  readonly actor: ActorRef
  readonly host: string
  readonly title: string
  readonly frames: readonly ScopedFrame[]
  /** Describes a cancel that waits for the task to continue. */
  readonly cancel?: string | undefined
}

export interface FrameView {
  /** The lines around the frame's, starting at `firstLine`. */
  readonly source: readonly string[]
  readonly firstLine: number
  readonly locals: readonly (readonly [name: string, value: string])[]
}

export interface StuckReport {
  readonly frames: readonly (Frame & FrameView)[]
}

export type Evaluated = { readonly value: unknown } | { readonly error: string }
export type Step = 'step' | 'next' | 'out'
export type Verdict = 'continue' | 'retry'

/** The functions that an agent serves to admitted viewers. */
export interface AgentService {
  renew(): void
  leave(): void
  /** False if the viewer's connection passes through the actor, and would therefore stop with it. */
  mayPause(): boolean
  /** Admits another node of the viewer, and dials it. */
  dialBack(viewer: Target): Promise<void>
  /** Makes the actor stop at errors and breakpoints, and yields all its stops after each change. */
  watch(): AsyncGenerator<readonly Stop[]>
  /** The program's terminal reads this while its prompt is open. It yields after the actor has printed there. */
  writes(): AsyncGenerator<true>
  view(stop: string, frame: number, radius: number): Promise<FrameView>
  evaluate(stop: string, frame: number, code: string): Promise<Evaluated>
  /** Lists the properties at a path such as `['order', 'items']`, or the visible names for an empty path. */
  complete(stop: string, frame: number, path: readonly string[]): Promise<string[]>
  answer(stop: string, frame: number, code: string): Promise<Evaluated>
  resume(stop: string, how: Verdict | Step): Promise<void>
  pause(): Promise<void>
  stuck(): Promise<StuckReport>
  /** Carries messages of the DevTools protocol. */
  tunnel(messages: AsyncIterable<string>): AsyncGenerator<string>
  profile(ms: number): AsyncGenerator<string>
  heap(): AsyncGenerator<string>
}

/** The grants under which a viewer is attached. Its session ends with the last of them. */
export interface ViewerGrants {
  readonly chains: readonly ChainTerms[]
  /** Where this machine stores revocations. */
  readonly folders: readonly string[]
}

export interface AgentConfig {
  readonly actor: ActorRef
  /** The actor's thread; 0 is the main thread. */
  readonly threadId: number
  readonly secrets: readonly TimedSecret[]
  readonly relay: string | undefined
  /** Folders with greenroom's own code, whose frames are hidden. */
  readonly hidden: readonly string[]
  /** Set if the actor runs shipped code. */
  readonly shipped?: Shipped | undefined
  /** Set if the parent has started the agent, because the actor does not answer. There are no {@link ActorCalls} then. */
  readonly byParent?: {
    readonly parent: Target
    readonly viewer: string
    readonly grants: ViewerGrants | undefined
    readonly meetAt: readonly Target[]
  }
}

/** A stack trace. `isMapped` says that Node has applied source maps to it. */
export interface RawStack {
  readonly text: string
  readonly isMapped: boolean
}

/** Calls from the actor's thread to its agent. */
export interface AgentCalls {
  /** Returns the agent's address, after it has connected to `meetAt`. */
  admit(viewer: string, grants: ViewerGrants | undefined, meetAt: readonly Target[]): Promise<AgentTarget>
  setGrants(viewer: string, grants: ViewerGrants | undefined): void
  /** Attaches the program's terminal, which runs in this agent, to an agent. The default is this one. */
  showInTerminal(agent?: AgentTarget): Promise<Target>
  /** Passes the memory of {@link TERMINAL_FLAGS}. */
  shareTerminal(flags: Int32Array): void
  locate(stack: RawStack): Frame[]
  /** Adds or updates a stopped task. */
  stopped(stop: Stop): void
  /** Disconnects from the inspector, restores the terminal, and then sets the flag. */
  disconnect(done: Int32Array): void
}

/** Calls from the agent to its actor's thread. */
export interface ActorCalls {
  setViewer(viewer: 'prompt' | 'devtools' | undefined): void
  run(stop: string, frame: number, expression: string): Promise<Evaluated>
  answer(stop: string, frame: number, expression: string): Promise<Evaluated>
  resume(stop: string, verdict: Verdict): void
  record(viewer: string, what: string): void
  secrets(): readonly TimedSecret[]
  /** All viewers have left, of this many that the actor has admitted. */
  idle(admitted: number): void
}

export type FrameClosure = (code: string, ...context: unknown[]) => unknown

/** Whom a pause concerns, and the call in which it happened. */
export interface PauseContext {
  readonly targets: readonly Target[]
  readonly call?: { readonly caller: string; readonly id: number } | undefined
}

/** Calls from the agent into the paused thread, through the inspector. */
export interface InspectorEntry {
  keep(key: object, frames: readonly ScopedFrame[], closures: readonly FrameClosure[]): void
  pauseContext(): PauseContext
  record(viewer: string, what: string): void
}

/** What an actor is asked to hold. */
export type HoldOrder =
  /** Its calls with these ids. The first one is in the chain of callers. */
  | { readonly type: 'calls'; readonly callee: string; readonly ids: readonly number[] }
  /** The shutdown escalation of a child. */
  | { readonly type: 'child'; readonly child: string }
  /** Everything that waits for the paused actor. This spreads through the tree; `via` is the previous actor. */
  | { readonly type: 'paused'; readonly via: string; readonly call?: PauseContext['call'] }
  | { readonly type: 'release' }

/** Identifies one renewal of a hold. */
export interface HoldRound {
  readonly stop: string
  /** Peer id of the stopped actor. */
  readonly actor: string
  readonly round: number
  /** Milliseconds that the sender waits for the report. */
  readonly waitMs: number
}
