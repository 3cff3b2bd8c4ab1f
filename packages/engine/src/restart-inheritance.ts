/** What an invocation inherits from an earlier one whose work it continues, so that no work is repeated. Stored as JSON. */
import type { Failure, InheritedCommand, InheritedStepKeys } from "@holdfast/protocol";

export type RestartInheritance = {
  readonly keys: InheritedStepKeys;
  /** The earlier invocation's calls and sends that this one has not yet repeated. */
  readonly calls: readonly InheritedCall[];
  /** The earlier invocation's seed, if the random numbers must be the same. */
  readonly seedId?: string;
  /**
   * The random values that follow the first `after` come from another seed: `seedId`, or else the ID of the invocation that has this
   * inheritance. In ascending order of `after`. Requires the behavior `newSeeds`.
   */
  readonly newSeeds?: ReadonlyArray<{ readonly after: number; readonly seedId?: string }>;
  /** If set, awakeables and signals addressed to the earlier invocation are delivered to this one. */
  readonly takesSignals?: true;
  /** The exceptions: the signal indexes of the awakeables whose old IDs belong to undone work. Requires the behavior `lateSignals`. */
  readonly closedAwakeables?: readonly number[];
  /** For a call that a restart makes again: the failed callee, if its work was still wanted when the restart was planned. */
  readonly repeats?: string;
  /** For a call that a repair makes again: the position after which the failed callee saw events. Requires the behavior `undoneEvents`. */
  readonly eventsAfter?: number;
  /** Unlike `calls`, these remain after the handler has reached them. */
  readonly kept?: readonly InheritedCommand[];
  readonly state?: RestartStateBasis;
};

/** A call or send of the earlier invocation. */
export type InheritedCall = {
  /** The hash of the call's handler and key, and the hash of its input. */
  readonly target: number;
  readonly input: number;
  /** If the call contains its caller's ID or awakeable IDs, the same hashes without those IDs. Either pair can match. */
  readonly neutral?: { readonly target: number; readonly input: number };
  /** The hash of the input without its zero and removed struct fields. It applies if no input matches exactly. */
  readonly fields?: number;
  /** True if a call with a different input also matches. */
  readonly takesAnyInput: boolean;
  /** The id of the original callee. A call with the same input attaches to that callee, if the callee still exists. */
  readonly callee?: string;
  /** The data that a new callee inherits if the call does not attach to the original callee. */
  readonly inherited: RestartInheritance;
  /** A matching call attaches to `callee` even if its input differs, and never starts a new callee. */
  readonly isKept?: true;
  /** The outcome of a kept call, which then does not need its callee. The value is in base64. */
  readonly result?: { readonly value?: string; readonly failure?: Failure };
};

/** The state that the kept work was based on. See `restarts/state-validation.ts`. */
export type RestartStateBasis = {
  readonly expected: readonly InheritedStateRead[];
  /** True if the invocation continues although the state has changed. */
  readonly rereads: boolean;
  /** Set at the lock: the names of the entries that differ. */
  readonly changed?: readonly string[];
  /**
   * The values, in base64, that entries had before the writes that the invocation issues again. If an entry has not changed, the
   * handler reads this value, so that it computes the same write. Its first write to the entry removes the value.
   */
  readonly earlier?: ReadonlyArray<{ readonly name: string; readonly value?: string }>;
  /** The writes that are not applied again if their entry has changed. */
  readonly writes?: readonly InheritedWrite[];
};

export type InheritedWrite = InheritedCommand & {
  readonly entry: string;
  /** The journal does not show whether the handler will issue the same write. Only the planner reads this. */
  readonly isUncertain?: true;
};

export type InheritedStateRead =
  /** `isUnread` marks an entry that was only written. Its change skips those writes, but does not outdate the invocation. */
  | { readonly kind: "value"; readonly name: string; readonly digest: string; readonly isUnread?: true }
  /** The ID 0 matches every list. A list that does not exist has the length 0. */
  | { readonly kind: "list"; readonly name: string; readonly id: number; readonly length: number }
  | { readonly kind: "keys"; readonly name: ""; readonly digest: string };

/** The events that may be responses to undone work. See `events/undone-events.ts`. */
export type UndoneEvents = {
  readonly periods: readonly UndoneEventPeriod[];
  /** Set by a repair. A wait that finds an event without an answer then pauses the invocation, instead of receiving it. */
  readonly asks?: true;
};

/** The events with the positions after < n <= until arrived between the start of undone work and its restart. */
export type UndoneEventPeriod = {
  readonly after: number;
  readonly until: number;
  /** The undone steps, as a question names them. */
  readonly labels: readonly string[];
  /** The names of the events that still apply, and of those that waits skip. */
  readonly keep: readonly string[];
  readonly rerun: readonly string[];
};
