/** A command of a journal, as `readHistory` returns it, and its properties. */
import {
  CANCEL_SIGNAL_INDEX,
  MessageType,
  type CancelReason,
  type Command,
  type StepEffectOutcome,
  type StepRole,
} from "@holdfast/protocol";

import { truncateForList } from "../../../base/index.ts";

/** The parts of a failure that planning needs. A plan can hold thousands of failures, so it does not keep their stack traces. */
export type StepFailureSummary = {
  readonly message: string;
  /** The message for a plan. A viewer can read the plan of a bulk action. */
  readonly redactedMessage: string;
  readonly cancelReason?: CancelReason;
  /** True if the SDK recorded that the step may have taken effect, for example after a timeout. */
  readonly mayHaveHappened: boolean;
  /** The outcome according to this failure alone. `Step.outcome` is the final one. */
  readonly outcome: "no-effect" | "unknown";
  /** False if the SDK did not record whether an earlier execution was interrupted. */
  readonly hasRecordedOutcome: boolean;
  /** Set if the step ran out of attempts, instead of throwing a terminal error. */
  readonly isExhausted?: true;
  /** True if a transaction did not run because its ticket was gone. The SDK then repeats it with a new ticket. */
  readonly isTicketUsed: boolean;
  /** Set if a debounce or a singleton displaced the callee before it started. */
  readonly isDisplaced?: true;
};

/** A command and its outcome. Positions are indexes of journal entries. */
export type Step = {
  /** The index of the command. The input has index 0. */
  readonly index: number;
  readonly command: Command;
  readonly body: Uint8Array;
  readonly at: number;
  /** The point, between two journal positions, at which the handler issued the command. It had not seen any later entry. */
  readonly issuedAt: number;
  /** The position of the result, or Infinity if there is none. */
  doneAt: number;
  failure: StepFailureSummary | undefined;
  /** The position of a call's failure that only followed from the caller's failure. The call counts as having no result. */
  stoppedAt?: number;
  /** Set if the command was cancelled because it lost a race: the position of the entry that records this. */
  lostAt?: number;
  /** The result, or the value that a state read returned. */
  value: Uint8Array | undefined;
  /** True if an operator has supplied `value` for an omitted result. */
  isSupplied?: true;
  keys: readonly string[] | undefined;
  callee: string | undefined;
  /** The attempt that recorded the command. `isLate` is true if the result arrived in a later attempt. */
  readonly attempt: number;
  isLate: boolean;
  /** For `ctx.run`, its idempotency key, and the number of earlier steps with the same name. */
  readonly key: string;
  readonly occurrence: number;
  /** Set for every `ctx.run`. */
  role: StepRole | undefined;
  /** Set for every `ctx.run`, for a call whose compensating call has started, and for a call or send that an operator recorded as undone. */
  outcome: StepEffectOutcome | undefined;
  /** True if an operator recorded `outcome`. `recordedValue` is the result that the operator supplied with "done". */
  isRecorded: boolean;
  recordedValue?: Uint8Array;
  /** True if an undo may or may not have reversed the step. `outcome` is then "unknown". */
  isUndoUnknown: boolean;
  /** True if an undo was started and is not known to have succeeded. An operator's record clears both flags. */
  undoFailed: boolean;
  /** For a transaction, the step that issued its ticket. */
  ticket?: Step;
};

const READS: ReadonlySet<number> = new Set([
  MessageType.GetLazyState,
  MessageType.GetLazyStateKeys,
  MessageType.GetEagerState,
  MessageType.GetEagerStateKeys,
  MessageType.ReadList,
]);
const WRITES: ReadonlySet<number> = new Set([
  MessageType.SetState,
  MessageType.ClearState,
  MessageType.ClearAllState,
]);

/** Commands that change nothing outside the handler, its state and its streams. */
const HARMLESS: ReadonlySet<number> = new Set([
  ...READS,
  ...WRITES,
  MessageType.Input,
  MessageType.Sleep,
  MessageType.PeekPromise,
  MessageType.GetInvocationOutput,
  MessageType.AppendList,
  MessageType.WriteStream,
  MessageType.RequestEvent,
  MessageType.CancelCalls,
  MessageType.EndCalls,
]);

export function isStateRead({ command }: Step): boolean {
  return READS.has(command.type);
}

export function isStateWrite({ command }: Step): boolean {
  return WRITES.has(command.type);
}

export function stepHasSideEffect({ command, role }: Step): boolean {
  return !HARMLESS.has(command.type) && role !== "clock";
}

/** Returns true for a command that cancels other work. */
export function isCancelStep({ command }: Step): boolean {
  if (command.type === MessageType.SendSignal) return command.index === CANCEL_SIGNAL_INDEX;
  return command.type === MessageType.CancelCalls || command.type === MessageType.EndCalls;
}

/** Returns true for an effect that can replace or reverse another one. */
export function mayOverrideEffect(step: Step): boolean {
  return (
    stepHasSideEffect(step) && step.role !== "repeatable" && step.role !== "ticket" && !isCancelStep(step)
  );
}

export function hasStepSucceeded({ doneAt, failure }: Step): boolean {
  return doneAt < Infinity && failure === undefined;
}

export function hasIdempotencyKey({ command }: Step): boolean {
  return "idempotencyKey" in command && command.idempotencyKey !== undefined;
}

/** Returns true if the command has a result that a restart can keep. */
export function isStepDone(step: Step): boolean {
  return hasStepSucceeded(step) || step.outcome === "done";
}

/** Returns true if the step's failure says that it may have taken effect, although that is no longer the case. */
export function isObsoleteFailure({ failure, outcome }: Step): boolean {
  return failure?.outcome === "unknown" && (outcome === "undone" || outcome === "no-effect");
}

/** Returns a human-readable name for a command, e.g. "step `migrate`". */
export function stepLabel({ command, index }: Step): string {
  switch (command.type) {
    case MessageType.Run:
      return command.name === undefined ? "an unnamed step" : `step \`${command.name}\``;
    case MessageType.Call:
    case MessageType.OneWayCall:
      return `the call to ${formatCalleeTarget(command)}`;
    case MessageType.GetPromise:
      return `promise \`${command.key}\``;
    case MessageType.EmitEvent:
    case MessageType.RequestEvent:
      return `event \`${command.event}\``;
    case MessageType.SetState:
    case MessageType.GetEagerState:
    case MessageType.GetLazyState:
      return `state \`${command.key}\``;
    case MessageType.AppendList:
      return `the append to list \`${command.key}\``;
    default:
      return `command ${index}`;
  }
}

/** Returns the name by which an operator keeps or repeats the command, if that is possible. It omits the keys of callees. */
export function keepOrRerunStepName(step: Step): string | undefined {
  const name = fullChoiceNameOf(step);
  return name && truncateForList(name);
}

function fullChoiceNameOf(step: Step): string | undefined {
  const { command, role } = step;
  switch (command.type) {
    case MessageType.Run:
      return role === "clock" || role === "ticket" ? undefined : (command.name ?? "unnamed step");
    case MessageType.Call:
    case MessageType.OneWayCall:
      return `${command.service}/${command.handler}`;
    case MessageType.EmitEvent:
      return `event ${command.event}`;
    case MessageType.AppendList:
      return `list ${command.key}`;
    case MessageType.WriteStream:
      return "stream write";
    case MessageType.CompleteAwakeable:
      return "awakeable";
    case MessageType.SendSignal:
      return isCancelStep(step) ? undefined : `signal ${command.signalName ?? command.index}`;
    default:
      return undefined;
  }
}

export function formatCalleeTarget(callee: {
  readonly service: string;
  readonly key: string;
  readonly handler: string;
}): string {
  const { service, key, handler } = callee;
  return key === "" ? `${service}/${handler}` : `${service}/${key}/${handler}`;
}
