/**
 * Identifies the invocation that crashes the process, based on which invocations were running at each crash.
 *
 * An invocation that crashes the engine does so again after each restart. If the engine simply resumed everything, it would
 * crash in a loop and block all other work. An invocation therefore becomes a suspect after it has been running in
 * `crashesMax` consecutive crashes without finishing a step. A single suspect is paused. If there are several suspects, most
 * are innocent, so none is paused yet. Some resume immediately and the others resume after a delay. The next crash then
 * narrows the set:
 *
 * - If it occurs before the delayed group resumes, only the first group was running, so only that group remains suspect.
 * - If it occurs afterwards, the first group survived on its own, so the delayed group goes first next time.
 *
 * The search terminates, because the delay doubles with each crash until it exceeds the time that the culprit needs to crash
 * the process. The culprit runs in every crash, so its count increases each time, while the count of a delayed invocation
 * falls behind. Half of the suspects with the highest count resume first.
 */

import { ENGINE_CRASHED, ENGINE_RESTARTED, type Invocation, type RecordBody } from "@holdfast/engine";
import { HoldfastError } from "@holdfast/protocol";

/**
 * The failure messages for invocations that resume immediately and after a delay. Both use the same error code, so that the
 * state machine counts the crashes as consecutive.
 */
const RESUMED = "The engine crashed while this attempt ran";
const DELAYED = `${RESUMED}. The retry is delayed while the engine determines which invocation causes the crash`;
/** Compared only for data that released versions stored, because the first ones recorded no idle periods. */
const LEGACY_DELAYED =
  "The engine crashed while this attempt ran. It follows later, in case one of those that go on crashes it again";
/** The maximum delay for the suspects that resume later. */
const HOLD_MS_MAX = 60 * 60_000;

export type EngineCrashPolicy = {
  /** The number of consecutive crashes without a finished step after which an invocation becomes a suspect. */
  readonly crashesMax: number;
  /** The initial delay for the suspects that resume later. It doubles with each crash. */
  readonly holdMs: number;
};

/** An invocation that was running when the process crashed. */
export type CrashSuspect = {
  readonly id: string;
  /** The number of consecutive crashes, including the latest, in which the invocation was running and finished no step. */
  readonly crashes: number;
  /** True if the invocation was in the delayed group after the previous crash. */
  readonly resumedLater: boolean;
};

export type CrashSuspectDecision =
  | { readonly kind: "go on" }
  | { readonly kind: "wait"; readonly delayMs: number }
  | { readonly kind: "pause"; readonly crashes: number };

const GO_ON: CrashSuspectDecision = { kind: "go on" };

export function toCrashSuspect({
  id,
  lastFailure,
  breaks,
}: Pick<Invocation, "id" | "lastFailure" | "breaks">): CrashSuspect {
  if (lastFailure?.code !== ENGINE_CRASHED) return { id, crashes: 1, resumedLater: false };
  // The record that reports the crash also starts the backoff of a delayed invocation.
  const isDelayed = breaks.some(({ why, from }) => why === "backing-off" && from === lastFailure.at);
  const resumedLater = isDelayed || lastFailure.message === LEGACY_DELAYED;
  return { id, crashes: lastFailure.count + 1, resumedLater };
}

/** Decides whether each invocation that was running during the crash resumes now, resumes later or is paused. */
export function planCrashSuspectResumes(
  running: readonly CrashSuspect[],
  { crashesMax, holdMs }: EngineCrashPolicy,
): ReadonlyMap<string, CrashSuspectDecision> {
  const plan = new Map(running.map(({ id }) => [id, GO_ON]));
  const suspects = running.filter(({ crashes }) => crashes >= crashesMax);
  const [only] = suspects;
  if (only === undefined) return plan;
  if (suspects.length === 1) return plan.set(only.id, { kind: "pause", crashes: only.crashes });
  const round = (mostCrashes(suspects)[0]?.crashes ?? crashesMax) - crashesMax;
  const delayMs = Math.min(HOLD_MS_MAX, holdMs * 2 ** Math.min(round, 30));
  const first = new Set(resumingFirst(suspects).map(({ id }) => id));
  for (const { id } of suspects) if (!first.has(id)) plan.set(id, { kind: "wait", delayMs });
  return plan;
}

/** Returns the suspects that resume first: the group most likely to include the culprit, but never all suspects. */
function resumingFirst(suspects: readonly CrashSuspect[]): readonly CrashSuspect[] {
  const resumed = suspects.filter(({ resumedLater }) => resumedLater);
  if (resumed.length > 0 && resumed.length < suspects.length) return resumed;
  const most = mostCrashes(suspects);
  return most.length < suspects.length ? most : suspects.slice(0, Math.ceil(suspects.length / 2));
}

function mostCrashes(of: readonly CrashSuspect[]): readonly CrashSuspect[] {
  let most = 0;
  for (const { crashes } of of) most = Math.max(most, crashes);
  return of.filter(({ crashes }) => crashes === most);
}

type AttemptLost = Extract<RecordBody, { readonly kind: "attempt-lost" }>;

/**
 * Returns the fields of the `attempt-lost` record for an attempt of the previous process: why it ended and what happens
 * next. `restart` is undefined if that process shut down cleanly.
 */
export function crashAttemptLostFields(
  restart: CrashSuspectDecision | undefined,
): Pick<AttemptLost, "code" | "message" | "pause" | "retryDelayMs"> {
  if (restart === undefined)
    return { code: ENGINE_RESTARTED, message: "The engine was restarted", pause: false, retryDelayMs: 0 };
  if (restart.kind === "pause") {
    const { crashes } = restart;
    const message = new HoldfastError("crash-loop", { crashes }).message;
    return { code: "crash-loop", message, pause: true, retryDelayMs: 0 };
  }
  return {
    code: ENGINE_CRASHED,
    message: restart.kind === "wait" ? DELAYED : RESUMED,
    pause: false,
    retryDelayMs: restart.kind === "wait" ? restart.delayMs : 0,
  };
}
