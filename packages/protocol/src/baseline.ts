/**
 * Compares the look-ahead of new code with a baseline, which is the same replay check on the invocation's current code. An
 * error that the current code also throws is not caused by the change.
 */
import type { Detour, Outlook, OutlookFailure } from "./outlook.ts";
import { compareStepValues } from "./step-values.ts";
import { olderSdk, type Objection, type Verdict } from "./verdict.ts";

/**
 * The result of the replay check on the current code: an `Outlook`, or one of these values.
 * - "incompatible": the current code cannot replay the journal, so the invocation cannot continue on that code.
 * - "unreachable": the invocation's deployment has been removed, or does not respond.
 */
export type Baseline = Outlook | "incompatible" | "unreachable";

/**
 * The suggested fix for a new error. The `ctx.since` guard must be at the start of the handler. Placed next to the `throw`,
 * the guard would return true for an old invocation that has not reached that point yet.
 */
export const GUARD_ERROR: string =
  'To exempt in-flight invocations, start the handler with const isNew = ctx.since("…"), and throw only if isNew';

/** Converts a verdict on the current code to a baseline. Returns undefined if the verdict is not usable. */
export function baselineOf(verdict: Verdict): Baseline | undefined {
  if (verdict.outlook !== undefined || verdict.kind === "goes-on") return verdict.outlook;
  if (verdict.kind === "stops") return "incompatible";
  return verdict.cause === "unreachable" ? "unreachable" : undefined;
}

export function needsBaseline({ outlook }: Verdict): boolean {
  return (
    outlook?.needsBaseline === true || outlook?.detour !== undefined || Array.isArray(outlook?.stepValues)
  );
}

/**
 * Returns the final verdict of a replay check with look-ahead. If there is no baseline, the SDK's verdict is used.
 *
 * @param isSchedule True if a schedule is being checked. Its next run has not started, so waits are not compared.
 * @param repeated A second replay check of the new code, run after a verdict with `valuesDiffer`. See `compareStepValues`.
 */
export function conclude(
  verdict: Verdict,
  baseline: Baseline | undefined,
  isSchedule: boolean,
  repeated?: Verdict,
): Verdict {
  const concluded = compareLookAhead(verdict, baseline === "unreachable" ? undefined : baseline, isSchedule);
  const now = verdict.outlook;
  if (concluded.kind !== "goes-on" || now === undefined) return concluded;
  const { failsAlready: _failsAlready, ...kept } = concluded;
  const detour =
    now.detour && detourObjection(now.detour, typeof baseline === "object" ? baseline : undefined);
  if (detour !== undefined) return { ...kept, ...detour };
  const values = compareStepValues(now, baseline, repeated?.outlook);
  return "kind" in values ? { ...kept, ...values } : { ...concluded, ...values };
}

/**
 * Returns an objection if the new code enters a catch or finally block, or repeats a step, where the current code does not.
 * `before` is undefined if the current code is not available.
 */
function detourObjection({ kind, at }: Detour, before: Outlook | undefined): Objection | undefined {
  if (kind !== "repeat" && before?.unlocatedWork === at) return undefined;
  const isExpected = {
    // A new catch or finally block is expected if it handles an error that the current code throws.
    catch: before?.detour?.kind === "catch" || before?.end === "error",
    finally: before?.detour?.kind === "finally" || before?.end === "error" || before?.end === "return",
    repeat: before?.end !== "wait",
  }[kind];
  if (isExpected) return undefined;
  if (kind === "repeat")
    return {
      kind: "cannot-tell",
      cause: "inserted",
      at,
      reason:
        "the new code runs a second step with this name, and the current code does not. If that step was inserted before the completed one, the completed one runs twice",
      edit: 'Give the new step its own name, and guard it: if (ctx.since("…")) { … }',
    };
  const comparison = before === undefined ? "is not available for comparison" : "does not";
  return {
    kind: "cannot-tell",
    cause: before === undefined ? "no-baseline" : "throws",
    at,
    reason: `the new code enters a ${kind} block, and the current code ${comparison}`,
    edit: "Check what the try block throws for the stored input, results and state. If the error is intended, run: holdfast invocations move ID --unchecked",
  };
}

function compareLookAhead(
  verdict: Verdict,
  baseline: Exclude<Baseline, "unreachable"> | undefined,
  isSchedule: boolean,
): Verdict {
  const { outlook, since } = verdict;
  if (outlook === undefined)
    return verdict.kind === "goes-on"
      ? { ...olderSdk("check beyond the end of the journal"), replays: true }
      : verdict;
  if (baseline === undefined || !outlook.needsBaseline) return verdict;
  const before = baseline === "incompatible" ? undefined : baseline;
  const kept = { outlook, ...(since === undefined ? {} : { since }) };
  const { failure } = outlook;
  const thrown = failure && failureObjection(verdict, failure, before);
  const waits = isSchedule || before === undefined ? undefined : waitObjection(outlook, before);
  const objection = thrown?.kind === "stops" ? thrown : (waits ?? thrown);
  if (objection !== undefined) return { ...objection, ...kept };
  const failsAlready = failure !== undefined && !(failure.isTerminal && failure.followsTimeout);
  // If the baseline code replaced earlier code at the same address, it may already contain the change under test. An
  // identical failure then proves nothing. As when there is no baseline, only a cancelled invocation counts as compatible
  // despite the error.
  if (failsAlready && before?.isReplacement === true && verdict.kind !== "goes-on")
    return verdict.kind === "stops" ? verdict : { ...failsSinceReplacement(failure), ...kept };
  if (outlook.doubt !== undefined) return { ...outlook.doubt, ...kept };
  return { kind: "goes-on", ...kept, ...(failsAlready ? { failsAlready } : {}) };
}

function failsSinceReplacement({ name, message = "", place }: OutlookFailure): Objection {
  return {
    kind: "cannot-tell",
    cause: "no-baseline",
    ...(place === undefined ? {} : { place }),
    reason: `the new code throws ${name}, and so does the current code, which replaced earlier code at the same address`,
    edit: GUARD_ERROR,
    detail: message,
  };
}

/**
 * Returns an objection if the new code fails differently from the current code. `before` is undefined if the current code
 * cannot replay the journal.
 */
function failureObjection(
  verdict: Verdict,
  now: OutlookFailure,
  before: Outlook | undefined,
): Objection | undefined {
  const old = before?.failure;
  if (old !== undefined && isSameFailure(now, old)) return undefined;
  // The error is certain to stop the invocation. Examples are a TypeError, or a schema that rejects the input.
  if (verdict.kind === "stops") return verdict;
  const thrown = (kind: Objection["kind"], condition: string): Objection => ({
    kind,
    cause: "throws",
    ...(now.place === undefined ? {} : { place: now.place }),
    reason: `the new code throws ${now.name}${condition}`,
    edit: GUARD_ERROR,
    detail: now.message ?? "",
  });
  if (now.isTerminal && now.followsTimeout) {
    // The new code fails only if the awaited input never arrives. That is acceptable if the current code would already have
    // failed by then.
    if (old !== undefined && (!old.isTerminal || old.timers < now.timers)) return undefined;
    if (before?.end === "wait")
      return thrown("cannot-tell", " after a timeout, where the current code keeps waiting");
  }
  // The current code's look-ahead stopped inside a catch or finally block, which may rethrow the same error.
  if (now.isTerminal && before?.detour !== undefined && before.detour.kind !== "repeat")
    return thrown("cannot-tell", `, and the current code enters a ${before.detour.kind} block`);
  const failsToo = old !== undefined && old.timers <= now.timers && (now.isTerminal || !old.isTerminal);
  return before === undefined || failsToo
    ? thrown("cannot-tell", ", and the current code fails with a different error")
    : thrown("stops", ", and the current code does not");
}

/** Matches a date, a time of day or a Unix time. An error message may contain the time at which its replay check ran. */
const TIME = /\d{4}-\d\d-\d\d|\d\d?:\d\d:\d\d(?:\.\d+)?|\b1\d{9}(?:\d{3})?\b/g;

function isSameFailure(now: OutlookFailure, old: OutlookFailure): boolean {
  if (now.name !== old.name || now.isTerminal !== old.isTerminal) return false;
  // The old error occurs only after a timeout, so external input could still prevent it. The new error is unconditional.
  if (old.followsTimeout && !now.followsTimeout) return false;
  if (now.message === undefined || old.message === undefined) return now.timers === old.timers;
  return now.message.replace(TIME, "") === old.message.replace(TIME, "");
}

type Waits = Pick<Outlook, "current" | "waits" | "untaken">;

const KEEP_WAITS =
  'Keep the old wait for in-flight invocations, and guard the new one: if (ctx.since("…")) { new } else { old }';

/**
 * Returns an objection if the new code no longer waits for a signal or awakeable that the current code waits for. These
 * waits are not commands, so a replay does not detect the change.
 */
export function waitObjection(now: Outlook, before: Waits): Objection | undefined {
  const isLost = (wait: string): boolean => !now.waits.includes(wait);
  const gained = now.waits.find((wait) => !before.waits.includes(wait));
  const mayFollow = (wait: string): boolean => now.end === "step" && now.ahead.includes(wait);
  const isMissed = (wait: string): boolean => gained !== undefined || !mayFollow(wait);
  const untakenBefore = new Map(before.untaken);
  const arrived = now.untaken.find(
    ([wait, count]) => count > (untakenBefore.get(wait) ?? 0) && isMissed(wait),
  );
  const lost = arrived?.[0] ?? before.current.filter(isLost).find(isMissed);
  const objection = (kind: Objection["kind"], reason: string): Objection => ({
    kind,
    cause: "other-wait",
    reason,
    edit: KEEP_WAITS,
  });
  if (lost === undefined) {
    const later = before.waits.find((wait) => isLost(wait) && !now.ahead.includes(wait));
    if (later === undefined || gained === undefined) return undefined;
    return objection(
      "cannot-tell",
      `the current code will wait for ${waitText(later)}, but the new code will wait for ${waitText(gained, later)}`,
    );
  }
  const fact =
    arrived === undefined
      ? `the invocation is waiting for ${waitText(lost)}`
      : `${waitText(lost)} has arrived`;
  if (gained !== undefined)
    return objection("stops", `${fact}, but the new code waits for ${waitText(gained, lost)}`);
  if (now.end === "step")
    return objection(
      "cannot-tell",
      `${fact}, but the new code may not wait for it after its next step or call`,
    );
  if (now.end === "return" && !now.hasWaited && arrived === undefined) return undefined;
  return objection("stops", `${fact}, but the new code does not wait for it`);
}

function waitText(wait: string, other = ""): string {
  const colon = wait.indexOf(":");
  const kind = wait.slice(0, colon);
  if (kind === "event") return `the ${wait.slice(colon + 1)}`;
  if (kind !== "awakeable") return `the ${kind} ${JSON.stringify(wait.slice(colon + 1))}`;
  return other.startsWith(kind) ? "another awakeable" : "an awakeable";
}
