/** The messages between partitions, and the rows that make each of them take effect exactly once. */
import type { CancelReason, Result } from "@holdfast/protocol";

import type { Task } from "./deferred-task-rows.ts";
import type { EventRelayMessage } from "./event-rows.ts";
import type { PermitGrantMessage, PermitReportMessage } from "./partition-limit-permit-rows.ts";
import type { OwnPartition } from "./partition-placement.ts";
import type { RestartInheritance, InvocationExtras, InvocationSource, HandlerTarget } from "./rows.ts";
import type { ScheduleRunReport } from "./schedule-rows.ts";
import type { PartitionStreamMessage } from "./stream-list-rows.ts";

export type PartitionPlacementRow = {
  readonly placement: OwnPartition;
  /** The number of configuration changes that this partition has applied. */
  configVersion: number;
  /** The time of the last rule change that may have moved a handler's calls into or out of a group. */
  regroupedAt?: number;
};

/** Both directions of the exchange with one other partition. Messages are numbered from 1. */
export type PartitionLinkRow = {
  /** The outbox has the messages head <= n < tail. */
  head: number;
  tail: number;
  /** The size of those messages. */
  bytes: number;
  /** The number of the last applied message from the other partition, and the time at which it was sent. */
  received: number;
  receivedSentAt: number;
};

/** The handler command that a `reply` completes. */
export type RemoteReplyTarget = {
  /** `join` is a call that a restart has kept. Its callee already exists. */
  readonly kind: "call" | "send" | "join" | "attach" | "output" | "reschedule";
  readonly id: string;
  /** Unique within the requester's partition. It distinguishes the request from those of an invocation with a reused ID. */
  readonly request: string;
  /** The operation that waits for the reply. For a call or a send, it completes with the callee's ID. */
  readonly completionId: number;
  /** For a call, the operation that completes with the result. */
  readonly resultId?: number;
};

/** Submits a call or a send. The sender has validated it, so the receiver never rejects it. */
export type RemoteInvoke = {
  readonly kind: "invoke";
  /** Absent if the sender is not a handler. Such a message gets no `reply`. See `forwardSubmission`. */
  readonly requester?: RemoteReplyTarget | undefined;
  readonly id: string;
  readonly target: HandlerTarget;
  /** The encoded Input command. */
  readonly bytes: Uint8Array;
  readonly inputHash: number;
  readonly idempotencyKey?: string | undefined;
  readonly startAt: number;
  readonly source: InvocationSource;
  readonly sentBy?: string | undefined;
  readonly inherited?: RestartInheritance | undefined;
  readonly extras?: InvocationExtras | undefined;
  /** Set if the caller is a restart: the callee of the original call, which this call joins if it still exists. */
  readonly joins?: string | undefined;
  /** Set if the caller is a restart: the invocations whose work it continues. */
  readonly originals?: readonly string[] | undefined;
  /** True if the caller was cancelled before the call was recorded. */
  readonly isCancelled?: true | undefined;
  /** Set with `isCancelled` if the call has a cancellation rule, so that a shared or detached callee continues. */
  readonly hasRule?: true | undefined;
  /** The key of the sender's document that receives the outcome. See `records/receive-partition-messages.ts`. */
  readonly replyTo?: string | undefined;
  /** See `InvokeRecord`. */
  readonly replyIf?: string | undefined;
};

/** The messages about invocations that a schedule, a subscription or the database outbox starts in another partition. */
export type PartitionRemoteStartMessage =
  | {
      readonly kind: "start-outcome";
      readonly key: string;
      readonly text: string;
      readonly replyIf?: string | undefined;
    }
  | {
      readonly kind: "run-report";
      readonly schedule: string;
      readonly id: string;
      readonly report: ScheduleRunReport;
    }
  | { readonly kind: "stop-run"; readonly id: string; readonly how: "cancel" | "kill" };

/** Attaches to an invocation, reads its output or reschedules it, depending on the kind of the requester. */
export type RemoteLookupMessage = {
  readonly kind: "lookup";
  readonly requester: RemoteReplyTarget;
  readonly id: string;
  /** If set, the message refers to the latest run of this workflow. */
  readonly workflow?: Pick<HandlerTarget, "service" | "key" | "scope"> | undefined;
  /** If set, the message refers to the restart that continues the invocation, if there is one. */
  readonly wantsNewest?: true | undefined;
  /** The invocations whose work the requester continues. If one of them sent the target, `wantsNewest` is implied. */
  readonly originals?: readonly string[] | undefined;
  readonly startAt?: number | undefined;
};

/** Responds to `invoke` or `lookup`. A call or an attach without a result has become a waiter of the invocation. */
export type PartitionReplyMessage = {
  readonly kind: "reply";
  readonly requester: RemoteReplyTarget;
  readonly id: string;
  /** The ID that the sender chose for the callee, if it differs from `id`. */
  readonly alias?: string | undefined;
  readonly result?: Result | undefined;
  /** See `resultLinks`. */
  readonly links?: readonly string[] | undefined;
};

/** Runs a task whose subject belongs to the receiver: a result, a cancellation, a kill, or the removal of a waiter. */
export type PartitionTaskMessage = {
  readonly kind: "task";
  readonly task: Task;
  readonly by?: string | undefined;
  readonly reason?: CancelReason | undefined;
  readonly result?: Result | undefined;
  /** See `resultLinks`. */
  readonly links?: readonly string[] | undefined;
};

/** See `lifecycle/deadlock-probe.ts`. */
export type DeadlockProbeMessage = {
  readonly kind: "wait-probe";
  readonly call: Omit<Task, "kind">;
  /** The invocations to visit, from last to first. */
  readonly ahead: readonly string[];
  readonly visited: readonly string[];
};

export type RemoteSignal = {
  readonly kind: "signal";
  readonly id: string;
  readonly index?: number | undefined;
  readonly name?: string | undefined;
  readonly result: Result;
  readonly sender: string;
  /** True for a cancellation that the sender's own cancellation may already have delivered. */
  readonly mayRepeatCancel?: true | undefined;
};

/** A configuration change that the coordinator has accepted. */
export type PartitionConfigMessage = {
  readonly kind: "configure";
  /** The encoded record. */
  readonly bytes: Uint8Array;
};

/** The fields `bytes` and `result` are stored in binary form. All other fields are stored as JSON, under these names. */
export type PartitionMessage =
  | EventRelayMessage
  | PartitionStreamMessage
  | RemoteInvoke
  | PartitionRemoteStartMessage
  | RemoteLookupMessage
  | PartitionReplyMessage
  | PermitReportMessage
  | PermitGrantMessage
  | PartitionTaskMessage
  | DeadlockProbeMessage
  | RemoteSignal
  | PartitionConfigMessage;

/** A message as it appears in a record. `decoded` caches the contents of `bytes`. */
export type ReceivedPeerMessage = {
  readonly bytes: Uint8Array;
  readonly decoded?: PartitionMessage | undefined;
  /** The ID that replaces the sender's choice, because it is reserved for the workflow's next run. An event has a list. */
  readonly reservedId?: string | undefined;
};

/** Applies messages from another partition, and removes the messages that it has acknowledged. */
export type PartitionMessagesRecord = {
  readonly kind: "receive";
  readonly from: number;
  /** The number of the first message. The others follow without a gap. */
  readonly first: number;
  readonly messages: readonly ReceivedPeerMessage[];
  /** The other partition has durably applied this partition's messages up to this number. */
  readonly acknowledged: number;
};

/** Makes an empty engine one partition of several. */
export type SetPlacementRecord = { readonly kind: "set-placement"; readonly placement: OwnPartition };
