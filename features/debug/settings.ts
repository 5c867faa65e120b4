export interface DebugSettings {
  /** Whether every member may debug this actor. */
  readonly allowDebug?: boolean | undefined
  /** In a root: whether it opens a prompt in the program's terminal. */
  readonly opensTerminal?: boolean | undefined
  /** In a child: whether its owner will attach that terminal. Calls wait for that. */
  readonly debug?: boolean | undefined
}
