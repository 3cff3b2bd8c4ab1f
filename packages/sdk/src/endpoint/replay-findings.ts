/**
 * Builds the messages that describe the findings of a replay check and the code change that would keep the invocation
 * compatible.
 */
import {
  type CallCommand,
  type Command,
  isUndoStep,
  type LookAheadResult,
  MessageType,
  type ReplayFinding,
  type Verdict,
} from "@holdfast/protocol";

import type { InconclusiveChange } from "../replay/call-positions.ts";
import { errorString } from "../replay/error-conversion.ts";
import {
  isSameCommand,
  commandTargetText,
  commandVerb,
  type JournalMismatch,
} from "../replay/journal-mismatch.ts";
import type { SchemaMismatch } from "../replay/schema-notes.ts";

/** The maximum length of a suggested name, in characters. */
const NAME_LENGTH_MAX = 60;

export const HANDLER_HANG_FINDING: ReplayFinding = {
  kind: "cannot-tell",
  cause: "hangs",
  reason: "the handler awaits a promise that does not come from ctx",
  edit: "Move that await into a ctx.run step",
};

export const INFINITE_LOOP_FINDING: ReplayFinding = {
  kind: "cannot-tell",
  cause: "hangs",
  reason: "the handler reached the limit of new commands without waiting, and may be in an infinite loop",
};

const MOVE = "holdfast invocations move ID --unchecked";

/**
 * Returns the objection for a handler that calls an exclusive handler of the key that it has locked. The verdict is
 * "unknown" for two reasons: the handler may catch the deadlock error, and the lock also depends on the invocation's scope,
 * which the SDK does not know.
 */
export function selfDeadlockFinding({
  service,
  handler,
}: CallCommand): NonNullable<LookAheadResult["doubt"]> {
  return {
    kind: "cannot-tell",
    cause: "throws",
    reason: `the new code calls ${service}/${handler} on the key that it has locked, which fails with a deadlock error`,
    edit: "Use ctx.send, or call a function that both handlers share",
  };
}

export function toInconclusiveFinding(doubt: InconclusiveChange): NonNullable<LookAheadResult["doubt"]> {
  if (doubt.kind === "undo-removed")
    return {
      kind: "cannot-tell",
      cause: "undo-removed",
      at: `\`${doubt.step}\``,
      reason:
        "the new code removes the undo of this step, so a failure or a cancellation would leave its effect in place",
      edit: `Keep the undo until these invocations have completed. If it is no longer needed, run: ${MOVE}`,
    };
  return {
    kind: "cannot-tell",
    cause: "other-values",
    reason:
      "the handler uses ctx.uuid, ctx.random or ctx.awakeable, and the older SDK that recorded the journal did not count these calls",
    edit: `If you have not added, removed or reordered these calls, the values are the same and you can run: ${MOVE}`,
  };
}

export const REPLAY_MISSING_DATA_FINDING: ReplayFinding = {
  kind: "cannot-tell",
  cause: "stored-data",
  reason: "the new code reads state, a list or a promise that was not available to the check",
  edit: "A check receives at most 1 MiB of each key's state, of its promises, and of the newest items of its lists. Older servers and exports provide none",
};

export const MOVED_SLEEP_FINDING: ReplayFinding = {
  kind: "cannot-tell",
  cause: "other-wait",
  reason:
    "a pending unnamed sleep has a different duration in the new code, so a new sleep or timeout may have taken over its timer",
  edit: `If the wait is new, guard it: if (ctx.since("…")) { the wait }. If only its duration has changed, run: ${MOVE}`,
};

export const NO_BASELINE_HINT =
  "Repeat the check while the current code is running at its own address, with an up-to-date SDK";

/** The objection for rejected values if there is no baseline. The current code might reject them too. */
export function invalidValuesReplayFinding(
  rejected: ReadonlyArray<Omit<SchemaMismatch, "message">>,
): ReplayFinding {
  return {
    kind: "cannot-tell",
    cause: "no-baseline",
    reason: "a schema rejects a value that has arrived, and the current code is not available for comparison",
    edit: NO_BASELINE_HINT,
    detail: rejected.map(({ what, detail }) => `${what}: ${detail}`).join("; "),
  };
}

export function journalMismatchFinding(
  { recorded, later, now, callSite }: JournalMismatch,
  /** Whether `ctx.since` was already evaluated with this name. Its result is then fixed, so it cannot guard another change. */
  isNameUsed: (name: string) => boolean,
): ReplayFinding {
  const was = formatJournalCommand(recorded);
  const stop = (cause: ReplayFinding["cause"], reason: string, edit: string): ReplayFinding => ({
    kind: "stops",
    cause,
    at: was,
    ...stackFrameLocation(callSite),
    reason,
    edit,
  });
  const since = (name: string): string => sinceCall(name, isNameUsed);
  const newOrOld = (name: string): string => `if (${since(name)}) { new } else { old }`;
  const kept = `if (!${since(`no-${commandName(recorded)}`)}) { … }`;
  const keep = `Keep ${was} for invocations that have recorded it: ${kept}`;
  if (!("command" in now)) {
    const edit = `${keep}. If you only added a wait before it, guard the wait: if (ctx.since("…")) { the wait }`;
    return {
      ...stop("removed", `the new code waits before it reaches ${was}`, edit),
      detail: `it waits for ${now.waitsFor}`,
    };
  }
  const { command, difference, shift } = now;
  if (shift !== undefined) {
    const edit = shift.isReordered
      ? "Restore the order and the names of these calls"
      : `Keep the old calls for invocations that have already made them: ${newOrOld(`before-${commandName(recorded)}`)}`;
    return {
      ...stop("other-values", `the new code ${shift.change} before ${was}`, edit),
      detail: shift.detail,
    };
  }
  const is = formatJournalCommand(command);
  if (is === was) {
    const edit = `Keep the old arguments for invocations that have recorded them: ${newOrOld(`new-${commandName(recorded)}`)}`;
    const detail = `${difference?.field}: recorded ${difference?.recorded}, now ${difference?.now}`;
    return { ...stop("other-arguments", `the new code passes different arguments to ${was}`, edit), detail };
  }
  if (command.type === MessageType.Output)
    return stop("removed", `the new code finishes before it reaches ${was}`, keep);
  // The journal does not show what the code would do after the mismatch, so suggest a fix for each possibility.
  if (later.some((other) => isSameCommand(other, command))) {
    const order = newOrOld(`${commandName(command)}-first`);
    return stop(
      "removed",
      `the new code skips ${was} and calls ${is}`,
      `${keep}. If it only moved: ${order}`,
    );
  }
  const condition = since(commandName(command));
  const guard = `if (${condition}) { … }`;
  if (recorded.type !== MessageType.Run && recorded.type !== command.type)
    return stop(
      "inserted",
      `the new code calls ${is} before ${was}`,
      `If ${is} is new, skip it for invocations that are past this point: ${guard}. If the code now skips ${was}, keep it for them: ${kept}`,
    );
  const renamed = renamedCommandCall(recorded, command, condition);
  const instead =
    renamed === undefined
      ? `If ${is} replaces ${was}: ${newOrOld(commandName(command))}`
      : `If ${is} is the new name of ${was}: ${renamed}`;
  const fix = `${instead}. If ${is} was added: ${guard}`;
  return stop("replaced", `the new code calls ${is} instead of ${was}`, fix);
}

/** Returns the code that gives a step or a sleep its new name only if `condition` is true. */
function renamedCommandCall(recorded: Command, now: Command, condition: string): string | undefined {
  if (recorded.type !== now.type) return undefined;
  const name = `${condition} ? ${JSON.stringify(now.name)} : ${JSON.stringify(recorded.name)}`;
  if (now.type === MessageType.Run) return `ctx.run(${name}, …)`;
  return now.type === MessageType.Sleep ? `ctx.sleep(…, ${name})` : undefined;
}

/** Returns true for the commands that the SDK issues after a handler has finished: the output and the undo steps. */
export function isOutputOrUndoCommand(command: Command): boolean {
  return (
    command.type === MessageType.Output ||
    command.undoes !== undefined ||
    (command.type === MessageType.Run && isUndoStep(command))
  );
}

/**
 * Returns an objection if the waits of the new code cannot be confirmed without comparing them with the current code.
 * `known` lists the waits of the invocation, if it is suspended.
 */
export function unconfirmedWaitFinding(
  forecast: LookAheadResult,
  known: readonly string[] | undefined,
): ReplayFinding | undefined {
  const { needsBaseline, current, waits, untaken, ahead } = forecast;
  const isUnseen = known === undefined && needsBaseline && current.length > 0;
  const mayMissSignal =
    untaken.some(([wait]) => !ahead.includes(wait)) && waits.some((wait) => known?.includes(wait) !== true);
  if (!isUnseen && !mayMissSignal) return undefined;
  return {
    kind: "cannot-tell",
    cause: "no-baseline",
    reason: isUnseen
      ? "the invocation is not suspended, and its current code cannot confirm what it is waiting for"
      : "the new code does not consume a signal that has arrived, and the current code is not available for comparison",
    edit: NO_BASELINE_HINT,
  };
}

function sinceCall(requested: string, isNameUsed: (name: string) => boolean): string {
  const base = requested.slice(0, NAME_LENGTH_MAX) || "change";
  let name = base;
  for (let number = 2; isNameUsed(name); number++) name = `${base}-${number}`;
  return `ctx.since(${JSON.stringify(name)})`;
}

/**
 * Formats a step as its name, and any other command with its verb. Call keys and signal targets are omitted, because they
 * differ between invocations.
 */
export function formatJournalCommand(command: Command): string {
  if (command.type === MessageType.Run) return `\`${command.name ?? ""}\``;
  if ("handler" in command) return `\`${commandVerb(command)} ${command.service}/${command.handler}\``;
  const isOfRun = command.type === MessageType.SendSignal || command.type === MessageType.CompleteAwakeable;
  return `\`${commandVerb(command)}${isOfRun ? "" : commandTargetText(command)}\``;
}

function commandName(command: Command): string {
  return formatJournalCommand(command)
    .replace(/[^\p{L}\p{N}]+/gu, " ")
    .trim()
    .replaceAll(" ", "-");
}

/**
 * Extracts the file and line from a stack frame: "deploy.ts:41:9" → "deploy.ts:41". Runtime-internal frames have no file
 * extension and are ignored.
 */
export function stackFrameLocation(frame: string | undefined): { readonly place?: string } {
  const place = /([^/\\()\s]+\.\w+:\d+):\d+\)?$/.exec(frame ?? "")?.[1];
  return place === undefined ? {} : { place };
}

/**
 * Returns the objection for an undecodable value. It takes precedence over other objections, because it explains any later
 * failure.
 */
export function undecodableReplayFinding({ kind }: Verdict, error: unknown): ReplayFinding {
  return {
    kind: kind === "stops" ? kind : "cannot-tell",
    cause: "unreadable",
    reason: "the new code cannot decode a stored value",
    edit: "Configure the codec and the keys with which the value was written",
    detail: errorString(error),
  };
}
