/**
 * Explains why an invocation is not making progress, with the likeliest reason first. The result is available as a list, and
 * as the single sentence that lists, descriptions and queries show. It is derived from the invocation's row, from the
 * object's row if the invocation is waiting for the lock, and from the handler's report if it is running.
 */

import {
  hasUnstoredResult,
  openCommitQuestion,
  ENGINE_CRASHED,
  ENGINE_RESTARTED,
  isInBacklog,
  isWaitingForCallees,
  lastAttemptFailure,
  toObjectRowKey,
  deriveWaitReason,
  splitTopicKey,
  timerDueAt,
  calleeWaitOf,
  type AwaitedIds,
  type Invocation,
  type ObjectRow,
  type OpenCommand,
  type Tables,
} from "@holdfast/engine";
import {
  FIRST_AWAKEABLE_INDEX,
  formatAwakeableId,
  formatDuration,
  type WaitReasonInfo,
  type CallWaitInfo,
  redactMessage,
} from "@holdfast/protocol";

import { toIso } from "../../base/clock.ts";
import { truncateForList } from "../../base/truncation.ts";
import { invocationReleaseName, targetText } from "./invocation-names.ts";
import { canCallBeSuperseded, limitWaitText, formatOrdinal } from "./limit-wait-text.ts";

export type WaitContext = {
  readonly tables: Tables;
  readonly now: number;
  readonly unreachable: ReadonlySet<string>;
  /** The waits that running handlers have reported, by invocation ID. Not every handler can report its waits. */
  readonly awaited: ReadonlyMap<string, AwaitedIds>;
};

/** One wait, and the phrase that describes it in the summary sentence. A phrase that reads another row is computed on demand. */
type Wait = { readonly info: CallWaitInfo; readonly sentence: string | ((tables: Tables) => string) };

/** The maximum number of waits named in a sentence. The rest are only counted. */
const PARTS_MAX = 2;
const MESSAGE_LENGTH_MAX = 200;
/** A shorter wait outside `ctx` is not shown. */
const OUTSIDE_WAIT_MS_MIN = 8_000;

export function listCallWaits(context: WaitContext, row: Readonly<Invocation>): readonly CallWaitInfo[] {
  return waitsOf(context, row).map(({ info }) => info);
}

/**
 * Returns the reason why an invocation is waiting. Returns undefined if it has completed, or is running and not waiting for
 * anything.
 */
export function waitReason(context: WaitContext, row: Readonly<Invocation>): WaitReasonInfo | undefined {
  const waits = waitsOf(context, row);
  const reason = deriveWaitReason(row, context.awaited.get(row.id));
  // If the invocation is waiting for a deployment, no attempt can start, so report only that wait.
  const blocked = waits.filter(({ info }) => info.kind === "deployment");
  const reported = blocked.length > 0 ? blocked : waits;
  if (reported.length === 0 || reason === "") return undefined;
  const parts = reported
    .slice(0, PARTS_MAX)
    .map(({ sentence }) => (typeof sentence === "string" ? sentence : sentence(context.tables)));
  const others = reported.length - parts.length;
  return {
    kind: blocked.length > 0 ? "no-process" : reason,
    text: [...parts, ...(others === 0 ? [] : [`and ${others} more`])].join("; "),
  };
}

function waitsOf(context: WaitContext, row: Readonly<Invocation>): readonly Wait[] {
  const { now } = context;
  if (isInBacklog(row)) return [slotWait(context, row), ...deploymentWaits(context, row)];
  switch (row.status) {
    case "scheduled":
      return [
        {
          info: {
            kind: "timer",
            detail: "its start time",
            since: toIso(row.createdAt),
            until: toIso(row.scheduledAt),
          },
          sentence: `starts ${formatDueIn(row.scheduledAt, now)}${canCallBeSuperseded(context.tables, row) ? ", unless a newer call in its group replaces it" : ""}`,
        },
      ];
    case "queued":
      return [lockWait(context, row)];
    case "ready":
      return [slotWait(context, row)];
    case "backing-off":
      return [
        retryWait(row, now),
        ...deploymentWaits(context, row),
        ...awaitedWaits(context, row, row.awaiting),
      ];
    case "suspended":
      return awaitedWaits(context, row, row.awaiting);
    case "running":
      return [...deploymentWaits(context, row), ...runningWaits(context, row)];
    case "paused":
      return [pauseWait(row, now)];
    case "completed":
      return [];
  }
}

/** Formats a future time as "in 2h 5m", or as "now" if it is due. */
function formatDueIn(at: number, now: number): string {
  const seconds = Math.round((at - now) / 1_000);
  return seconds <= 0 ? "now" : `in ${formatDuration(seconds * 1_000, 2)}`;
}

/** Formats the elapsed time, e.g. "2h". */
function formatElapsed(since: number, now: number): string {
  return formatDuration(Math.max(1, Math.round((now - since) / 1_000)) * 1_000, 1);
}

function formatTimes(count: number): string {
  return count === 1 ? "once" : `${count} times`;
}

function toOneLine(message: string): string {
  const line = truncateForList(message).trim().replaceAll(/\s+/g, " ");
  return line.length > MESSAGE_LENGTH_MAX ? `${line.slice(0, MESSAGE_LENGTH_MAX)}…` : line;
}

function retryWait(row: Readonly<Invocation>, now: number): Wait {
  const failure = lastAttemptFailure(row);
  // A retry timer without a failure means that the state machine postponed the attempt.
  if (failure === undefined && row.timer !== "") {
    const sentence = "postponed while a cancellation or kill is in progress";
    return {
      info: { kind: "retry", detail: sentence, since: toIso(row.modifiedAt), until: toIso(row.nextRetryAt) },
      sentence,
    };
  }
  const detail =
    failure === undefined ? "the attempt was lost" : redactMessage(failure.message, failure.code);
  const step = failure?.relatedCommandName ?? "";
  // The SDK prefixes the error message with the step name.
  const prefix = `step "${step}": `;
  const isOfStep = step !== "" && detail.startsWith(prefix);
  const failures = Math.max(1, row.retryCount, ...(isOfStep ? failuresOf(row, step) : []));
  const failed = `${isOfStep ? `step "${truncateForList(step)}" ` : ""}failed ${formatTimes(failures)}`;
  const isInterrupted = failure?.code === ENGINE_CRASHED || failure?.code === ENGINE_RESTARTED;
  const message = toOneLine(isOfStep ? detail.slice(prefix.length) : detail);
  return {
    info: {
      kind: "retry",
      detail: truncateForList(detail),
      since: toIso(failure?.at ?? row.modifiedAt),
      until: toIso(row.nextRetryAt),
    },
    sentence: `${isInterrupted ? "interrupted" : failed}, next attempt ${formatDueIn(row.nextRetryAt, now)}: ${message}`,
  };
}

/** Returns the failure counts of a step. A step with its own retry policy counts its failures separately. */
function failuresOf({ open }: Readonly<Invocation>, step: string): readonly number[] {
  return [...open.values()]
    .filter(({ kind, detail }) => kind === "run" && detail === step)
    .map(({ failures }) => failures);
}

function lockWait({ tables, now }: WaitContext, row: Readonly<Invocation>): Wait {
  const { service } = row.target;
  const key = truncateForList(row.target.key);
  const object = tables.objects.get(toObjectRowKey(row.target));
  const holder = object?.holder === undefined ? undefined : tables.invocations.get(object.holder);
  const { ahead, isExact } = object === undefined ? NONE_AHEAD : countAhead(object, row.inboxSeq);
  const others = `, behind ${isExact ? "" : "at most "}${ahead} ${ahead === 1 ? "other" : "others"}`;
  const position = `${formatOrdinal(ahead + 1)}${isExact ? "" : " or earlier"} in the queue of "${service}/${key}"`;
  const held =
    holder === undefined
      ? ""
      : `, held by "${holder.target.handler}" for ${formatElapsed(heldSince(holder), now)}`;
  return {
    info: {
      kind: "lock",
      detail: `the lock of ${service}/${key}${ahead === 0 ? "" : others}`,
      since: toIso(row.createdAt),
      ...(object?.holder === undefined ? {} : { invocationId: object.holder }),
    },
    sentence: position + held,
  };
}

/**
 * Returns the time at which the invocation acquired the lock. This is the start of its first attempt. If the invocation is
 * still waiting for a concurrency slot, the time of its last modification is used instead.
 */
function heldSince({ startedAt, modifiedAt }: Readonly<Invocation>): number {
  return startedAt === 0 ? modifiedAt : startedAt;
}

type Ahead = { readonly ahead: number; readonly isExact: boolean };
const NONE_AHEAD: Ahead = { ahead: 0, isExact: true };

/**
 * Returns the number of invocations ahead in the queue. This is an upper bound if some left the queue early, because only
 * the number of gaps is known, not their positions.
 */
function countAhead({ inboxHead, inboxTail, inboxLength }: Readonly<ObjectRow>, position: number): Ahead {
  const ahead = Math.max(0, Math.min(position - inboxHead, inboxLength - 1));
  return { ahead, isExact: ahead === 0 || inboxTail - inboxHead === inboxLength };
}

function slotWait({ tables, now }: WaitContext, row: Readonly<Invocation>): Wait {
  const { sentence, until, ...rest } = limitWaitText(tables, row, now);
  const info = {
    kind: row.status === "ready" ? "limit" : "retry",
    ...rest,
    since: toIso(row.modifiedAt),
  } as const;
  return { info: until === undefined ? info : { ...info, until: toIso(until) }, sentence };
}

/** Returns a "deployment" wait if the invocation's deployment is missing or unreachable, so that no attempt can run. */
function deploymentWaits({ tables, unreachable }: WaitContext, row: Readonly<Invocation>): Wait[] {
  const { deployment } = row;
  const wait = (detail: string, sentence = detail): Wait[] => [
    { info: { kind: "deployment", detail, since: toIso(row.modifiedAt) }, sentence },
  ];
  if (deployment === undefined) return wait("no deployment serves the handler");
  const known = tables.deployments.get(deployment);
  if (known === undefined) return wait(`deployment ${deployment} was removed`);
  if (!unreachable.has(deployment)) return [];
  return wait(
    `deployment ${deployment} is unreachable`,
    `deployment ${invocationReleaseName(tables, row) ?? deployment} is unreachable at ${known.url}`,
  );
}

function runningWaits(context: WaitContext, row: Readonly<Invocation>): readonly Wait[] {
  const reported = context.awaited.get(row.id);
  const waits = awaitedWaits(context, row, reported ?? allOpenOperations(row));
  const since = Math.max(row.lastEntryAt, row.modifiedAt);
  if (waits.length > 0 || reported?.completions.length !== 0 || context.now - since < OUTSIDE_WAIT_MS_MIN)
    return waits;
  for (const { kind } of row.open.values()) if (kind === "run") return waits;
  const detail = "a promise outside ctx";
  return [
    {
      info: { kind: "outside-ctx", detail, since: toIso(since) },
      sentence: `waiting for ${detail} (${formatElapsed(since, context.now)} so far)`,
    },
  ];
}

/** If the handler does not report what it is waiting for, assume that it is waiting for all of its open operations. */
function allOpenOperations({ open }: Readonly<Invocation>): AwaitedIds {
  return { completions: [...open.keys()], signals: [], namedSignals: [] };
}

/**
 * Lists what the handler is waiting for, newest operations first. An operation with a timeout comes before the sleep that
 * implements the timeout. An operation that lost a race stays in the list, because the handler may await it again.
 */
function awaitedWaits(
  { now }: WaitContext,
  row: Readonly<Invocation>,
  awaiting: AwaitedIds | undefined,
): readonly Wait[] {
  if (awaiting === undefined) return [];
  if (isWaitingForCallees(row)) return calleeWaits(row, now);
  const open = awaiting.completions
    .flatMap((completionId) => row.open.get(completionId) ?? [])
    .toSorted((a, b) => b.since - a.since || Number(a.kind === "sleep") - Number(b.kind === "sleep"));
  const newest = open.filter(({ since, kind }) => since === open[0]?.since && kind !== "sleep");
  return [
    ...newest.map((operation) => operationWait(operation, now)),
    // The journal has no timestamps for signals, so list them after the newest operations.
    ...signalWaits(row, awaiting, now),
    ...open.slice(newest.length).map((operation) => operationWait(operation, now)),
  ];
}

/** A failed invocation waits only for its cancelled callees. */
function calleeWaits(row: Readonly<Invocation>, now: number): Wait[] {
  const { open } = row;
  const since = calleeWaitOf(row)?.since ?? now;
  return [...open.values()]
    .filter(({ kind }) => kind === "call")
    .map(({ detail: id }) => ({
      info: {
        kind: "call",
        detail: `the end of the cancelled callee ${id}`,
        since: toIso(since),
        invocationId: id,
      },
      sentence: (tables) =>
        `stopping, waiting for its cancelled callee ${calleeName(tables, id)} to end (${formatElapsed(since, now)} so far)`,
    }));
}

function operationWait(operation: OpenCommand, now: number): Wait {
  const { kind } = operation;
  const detail = truncateForList(operation.detail);
  const since = toIso(operation.since);
  const long = `(${formatElapsed(operation.since, now)} so far)`;
  switch (kind) {
    case "sleep": {
      const due = operation.timer === "" ? undefined : timerDueAt(operation.timer);
      return {
        info: {
          kind: "timer",
          detail: "a sleep",
          since,
          ...(due === undefined ? {} : { until: toIso(due) }),
        },
        sentence: due === undefined ? `sleeping ${long}` : `sleeping, wakes ${formatDueIn(due, now)}`,
      };
    }
    case "call":
    case "attach": {
      const attached = kind === "call" ? "" : ", to which it is attached";
      return {
        info: { kind: "call", detail: `the result of ${detail}${attached}`, since, invocationId: detail },
        sentence: (tables) => `waiting for the result of ${calleeName(tables, detail)}${attached} ${long}`,
      };
    }
    case "end-calls":
      return { info: { kind: "call", detail: "its cancelled calls", since }, sentence: "has failed" };
    case "remote":
      return {
        info: { kind: "call", detail: "a reply from another partition", since },
        sentence: `waiting for a reply from another partition ${long}`,
      };
    case "promise":
      return {
        info: { kind: "promise", detail: `the promise "${detail}"`, since, name: detail },
        sentence: `waiting for promise "${detail}" ${long}`,
      };
    case "event": {
      const { name, key } = splitTopicKey(operation.detail);
      const keyed = key === "" ? "" : ` with the key "${truncateForList(key)}"`;
      return {
        info: { kind: "event", detail: `the event "${name}"${keyed}`, since, name },
        sentence: `waiting for event "${name}"${keyed} ${long}`,
      };
    }
    case "run":
      return stepWait(operation, now);
  }
}

/** Falls back to the ID if the callee belongs to another partition. */
function calleeName(tables: Tables, id: string): string {
  const callee = tables.invocations.get(id);
  return callee === undefined ? id : `"${targetText(callee.target)}"`;
}

function stepWait(operation: OpenCommand, now: number): Wait {
  const { failures, nextTryAt, since } = operation;
  const [detail, lastFailure] = [
    truncateForList(operation.detail),
    truncateForList(redactMessage(operation.lastFailure)),
  ];
  if (failures === 0) {
    return {
      info: { kind: "step", detail: `the step "${detail}"`, since: toIso(since) },
      sentence: `running step "${detail}" (${formatElapsed(since, now)} so far)`,
    };
  }
  return {
    info: {
      kind: "retry",
      detail: `the step "${detail}", which failed ${failures} ${failures === 1 ? "time" : "times"}: ${lastFailure}`,
      since: toIso(since),
      // If the time has passed, the step may be executing again.
      ...(nextTryAt <= now ? {} : { until: toIso(nextTryAt) }),
    },
    sentence: `step "${detail}" failed ${formatTimes(failures)}, next attempt ${formatDueIn(nextTryAt, now)}: ${toOneLine(lastFailure)}`,
  };
}

function signalWaits(row: Readonly<Invocation>, awaiting: AwaitedIds, now: number): Wait[] {
  const since = toIso(row.modifiedAt);
  const long = `(${formatElapsed(row.modifiedAt, now)} so far)`;
  const waits: Wait[] = [];
  for (const index of awaiting.signals) {
    // Lower indexes are reserved for the engine's own signals, such as cancel, which a handler does not await.
    if (index < FIRST_AWAKEABLE_INDEX) continue;
    const awakeableId = formatAwakeableId(row.id, index);
    waits.push({
      info: { kind: "awakeable", detail: `the awakeable ${awakeableId}`, since, awakeableId },
      sentence: `waiting for awakeable ${awakeableId} ${long}`,
    });
  }
  for (const [fullName] of awaiting.namedSignals) {
    const name = truncateForList(fullName);
    waits.push({
      info: { kind: "signal", detail: `the signal "${name}"`, since },
      sentence: `waiting for signal "${name}" ${long}`,
    });
  }
  return waits;
}

function continuationText(row: Readonly<Invocation>): string {
  if (openCommitQuestion(row) !== undefined) return "answer its question about lost commits, or to";
  return hasUnstoredResult(row) ? "set the result of its step, or to" : "resume,";
}

function pauseWait(row: Readonly<Invocation>, now: number): Wait {
  const pause = row.events.findLast(({ kind }) => kind === "paused");
  const why = pause && redactMessage(pause.message, pause.code);
  return {
    info: {
      kind: "operator",
      detail: `an operator to ${continuationText(row)} cancel or kill it: ${truncateForList(why ?? "it is paused")}`,
      since: toIso(row.modifiedAt),
    },
    sentence: `paused ${formatElapsed(row.modifiedAt, now)} ago${why === undefined ? "" : `: ${toOneLine(why)}`}`,
  };
}
