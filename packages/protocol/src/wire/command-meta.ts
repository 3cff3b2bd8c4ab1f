import type { CancellationMode } from "../cancellation.ts";
import type { StepRole } from "./step-role.ts";

export type HeaderPair = readonly [name: string, value: string];

/** Fields that every command may have. `name` and `callSite` are for operators, and do not affect the engine's decisions. */
export type CommandMeta = {
  /** Name given by the user. Part of the replay comparison. */
  readonly name?: string;
  /** Where in the user's code the command was issued, e.g. "deploy.ts:14:9". Never part of the replay comparison. */
  readonly callSite?: string;
  /** A 32-bit hash of the user's value (a call's input or a state value). Never part of the replay comparison. */
  readonly inputHash?: number;
  /**
   * Set if the handler received no notification between the previous command and this one. The command therefore cannot
   * depend on any result that appears between the two commands in the journal. Never part of the replay comparison.
   */
  readonly isAlongside?: true;
  /** The completion id of the last notification received, if it was a result. Never part of the replay comparison. */
  readonly afterResult?: number;
  /** The command is a step without an undo function. Older SDKs do not set this. Never part of the replay comparison. */
  readonly hasNoUndo?: true;
  /** The command is a call that names a compensating call. Never part of the replay comparison. */
  readonly hasUndo?: true;
  /**
   * For a command that the SDK issues for an `undo` option, the completion id of the step or call that it reverses. Older SDKs do
   * not set this. Never part of the replay comparison.
   */
  readonly undoes?: number;
  /** Set on every step, except by older SDKs. Read it with `stepRole`. Never part of the replay comparison. */
  readonly role?: StepRole;
  /**
   * The number of cancellations delivered before this command. Always set on the first command and on calls. Other commands
   * omit a zero if `isAlongside` or `afterResult` is set. Older SDKs do not set it. Never part of the replay comparison.
   */
  readonly cancelsBefore?: number;
  /**
   * The number of signal and awakeable waits that the handler had started before the last cancellation counted in
   * `cancelsBefore`. Omitted if zero. Never part of the replay comparison.
   */
  readonly waitsBeforeCancel?: number;
  /**
   * How many random values, awakeables and signals the handler had used before this command. Only the SDK interprets and compares
   * the pairs (`CallPositions`). Older SDKs do not set this.
   */
  readonly positions?: readonly HeaderPair[];
  /**
   * The invocation's cancellation rule. Set on the first command and on calls. If the first command has none, the invocation
   * does not end its callees when it fails. Never part of the replay comparison.
   */
  readonly cancellation?: CancellationMode;
  /** The command belongs to `ctx.cleanup` or is a compensating call, so no cancellation affects it. Never part of the replay comparison. */
  readonly isCleanup?: true;
  /**
   * The command matches an `InheritedCommand`, so it has no new effect. The SDK proposes the kept result of a step. The engine records
   * any other command without applying it. Never part of the replay comparison.
   */
  readonly isKept?: true;
  /**
   * For a call, a send or an event, a digest of the command and of everything that the handler has received. Set only if Start has
   * `commitHistory`. Never part of the replay comparison.
   */
  readonly fingerprint?: string;
};
