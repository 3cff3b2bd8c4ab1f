/** Decides which signals and awakeable results a restart from the failed step receives. */
import {
  firstAwakeableIndex,
  lateSignalsOf,
  NEXT_RUN_ID_PROMISE,
  toObjectRowKey,
  type PausableWork,
  type Tables,
} from "@holdfast/engine";
import { decodeMessage, MessageType, type SignalNotification } from "@holdfast/protocol";

import { truncateForList } from "../../../base/index.ts";
import type { JournalAnalysis } from "../journal/command-history.ts";
import { BYTES_PER_WORK_UNIT } from "../journal/cooperative-work.ts";
import { mayOverrideEffect, type Step } from "../journal/journal-step.ts";
import { askAboutMessage } from "./message-questions.ts";
import type { RestartPlanContext } from "./step-decisions.ts";
import { mayRespondTo } from "./undone-work.ts";

/** Returns true if the journal entry at this position arrived after undone work had started. */
export type FollowsUndoneWork = (at: number) => boolean;

/**
 * Returns the positions of the received signals that the restart waits for again. Without an answer, a restart drops those that
 * followed the invocation's own `repeated` step. It asks if kept work may have requested them, because that work will not
 * request them again.
 */
export function* planReceivedSignals(
  decisions: RestartPlanContext,
  repeated: Step | undefined,
  followsUndoneWork: FollowsUndoneWork,
): PausableWork<readonly number[]> {
  const { history, fates, choices } = decisions;
  const { undoneWork, isRepair } = choices.given;
  if (undoneWork === undefined) return [];
  const lastAt = history.signals.at(-1) ?? 0;
  const isRequested = history.work.some(
    (step) => mayOverrideEffect(step) && fates.get(step) !== "repeat" && step.issuedAt < lastAt,
  );
  const dropped: number[] = [];
  for (const at of history.signals) {
    const followsOwnStep = at > (repeated?.issuedAt ?? Infinity);
    if (!followsOwnStep && !followsUndoneWork(at)) continue;
    const { name, label } = yield* describeSignal(history, at);
    const reason = `${label} ${mayRespondTo(undoneWork)}`;
    const answer = askAboutMessage(decisions, {
      name: `received ${name}`,
      commandIndex: repeated?.index ?? 0,
      reason,
      answers: ["keep", "rerun"],
      assumed: !followsOwnStep ? "keep" : isRequested && isRepair !== true ? undefined : "rerun",
      warning: `${reason}. The handler ${followsOwnStep ? "waits for a new one" : "receives it again"}`,
    });
    if (answer === "rerun") dropped.push(at);
  }
  return dropped;
}

/**
 * Returns the positions of the signals that arrived after the failure, and that the restart does not receive. Their senders may
 * have acted on the failure, so only a repair delivers one. `canDeliver` is false if the restart can copy no journal entries.
 */
export function* planLateSignals(
  { history, choices }: RestartPlanContext,
  canDeliver: boolean,
): PausableWork<readonly number[]> {
  const { undoneWork, isRepair } = choices.given;
  const subject = { invocationId: history.row.id, commandIndex: 0 };
  const dropped: number[] = [];
  for (const at of history.lateSignals) {
    const { name, label } = yield* describeSignal(history, at);
    const arrived = `${label} arrived after the failure`;
    const reason = undoneWork === undefined ? arrived : `${arrived}, and ${mayRespondTo(undoneWork)}`;
    const answers = canDeliver ? (["keep", "rerun"] as const) : (["rerun"] as const);
    const doubt = { kind: "late-signal", reason, answers, assumed: "rerun" } as const;
    if (isRepair === true && choices.doubt({ ...subject, name: `late ${name}` }, doubt) === "keep") continue;
    dropped.push(at);
    if (isRepair !== true)
      choices.table.addWarning(
        truncateForList(
          `${arrived}, and is not delivered. Send it again after the restart, or use holdfast repair instead`,
        ),
      );
  }
  if (lateSignalsOf(history.row)?.isIncomplete === true) {
    const reason = "more signals or awakeable results arrived after the failure than it could keep";
    const doubt = { kind: "late-signal", reason, answers: ["rerun"], assumed: "rerun" } as const;
    choices.doubt({ ...subject, name: "other late signals" }, doubt);
  }
  return dropped;
}

/** Awakeables are numbered from 1, in the order of their creation. */
function* describeSignal(
  { row, journal }: JournalAnalysis,
  at: number,
): PausableWork<{ readonly name: string; readonly label: string }> {
  const body = journal[at]?.body ?? new Uint8Array(0);
  yield 1 + body.length / BYTES_PER_WORK_UNIT;
  const { index = 0, signalName, result } = decodeMessage(MessageType.Signal, body) as SignalNotification;
  if (signalName !== undefined)
    return { name: truncateForList(`signal ${signalName}`), label: `signal \`${signalName}\`` };
  const name = `awakeable ${index - firstAwakeableIndex(row.seedId) + 1}`;
  return { name, label: `the ${result.kind === "failure" ? "rejection" : "result"} of ${name}` };
}

/** A durable promise cannot be settled twice, so the operator can only confirm its result. `from` is a journal position. */
export function* doubtPromises(
  tables: Tables,
  { history: { row, work }, choices }: RestartPlanContext,
  from: number,
): PausableWork<void> {
  const { undoneWork } = choices.given;
  if (undoneWork === undefined || row.target.kind !== "run") return;
  const unrelated = new Set([NEXT_RUN_ID_PROMISE]);
  for (const { command, doneAt } of work) {
    const wasReceived = command.type === MessageType.GetPromise && doneAt < from;
    if (wasReceived || command.type === MessageType.CompletePromise) unrelated.add(command.key);
  }
  for (const [name, { result, settledAt }] of tables.objects.get(toObjectRowKey(row.target))?.promises ??
    []) {
    yield 1;
    if (result === undefined || settledAt < undoneWork.since || unrelated.has(name)) continue;
    const reason = `promise \`${name}\` keeps its result, although that ${mayRespondTo(undoneWork)}. To wait for a new result, use a new workflow key`;
    const subject = {
      invocationId: row.id,
      commandIndex: 0,
      name: truncateForList(`received promise ${name}`),
    };
    choices.doubt(subject, { kind: "old-signal", reason, answers: ["keep"], assumed: "keep" });
  }
}
