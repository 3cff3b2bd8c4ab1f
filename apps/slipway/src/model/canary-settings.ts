import { formatDuration, parseDuration } from "@holdfast/sdk/v1";

import { isRecordLike } from "./as-record.ts";
import type { CanaryLimits } from "./canary-verdict.ts";

/** The limits of the comparison, and the rules for a step that gets no verdict. */
export interface CanaryRules extends CanaryLimits {
  /** How long a step waits for a verdict after its duration has passed. */
  readonly maxWaitMs: number;
  /** The result of a step that has no verdict after `maxWaitMs`. */
  readonly onInconclusive: "rollback" | "continue";
}

export interface CanarySettings {
  /** At least one step, with increasing percentages. */
  readonly steps: readonly { readonly percent: number; readonly durationMs: number }[];
  readonly limits: Partial<CanaryRules>;
}

type ErrorFactory = (reason: string, ...path: readonly string[]) => Error;

const STEPS_MAX = 10;
/** The live version must keep some traffic, because the canary is compared with it. */
const PERCENT_MAX = 99;
const DURATION_MS_MIN = 1_000;
const DURATION_MS_MAX = 7 * 86_400_000;
const STEP = '{ "percent": 5, "duration": "10m" }';
export const CANARY_FORMAT_HINT = `an object, such as { "steps": [${STEP}] }`;

const LIMITS: Readonly<Record<keyof CanaryLimits, readonly [(value: number) => boolean, string]>> = {
  errorIncrease: [
    (value) => value > 0 && value < 100,
    "a number of percentage points between 0 and 100, such as 1",
  ],
  clientErrorIncrease: [
    (value) => value > 0 && value < 100,
    "a number of percentage points between 0 and 100, such as 2",
  ],
  latencyFactor: [(value) => value >= 1 && value <= 1_000, "a number from 1 to 1000, such as 1.5"],
  minRequests: [(value) => Number.isSafeInteger(value) && value > 0, "a positive whole number, such as 100"],
};

/** Returns undefined if the value is not an object. Throws the result of `fault` for any other mistake. */
export function parseCanarySettings(value: unknown, fault: ErrorFactory): CanarySettings | undefined {
  if (!isRecordLike(value)) return undefined;
  const { steps: input, maxWait, onInconclusive, ...limits } = value;
  for (const [name, limit] of Object.entries(limits)) {
    if (!Object.hasOwn(LIMITS, name)) {
      const known = ["steps", ...Object.keys(LIMITS), "maxWait", "onInconclusive"].join(", ");
      throw fault(`"canary" has an unknown setting "${name}". Valid settings: ${known}.`, name);
    }
    const [isValid, expected] = LIMITS[name as keyof CanaryLimits];
    if (typeof limit !== "number" || !isValid(limit))
      throw fault(`"canary.${name}" must be ${expected}, but it is ${JSON.stringify(limit)}.`, name);
  }
  const reject = (reason: string): Error => fault(reason, ...(input === undefined ? [] : ["steps"]));
  if (!Array.isArray(input) || input.length === 0 || input.length > STEPS_MAX)
    throw reject(`"canary.steps" must be a list of 1 to ${STEPS_MAX} steps, such as [${STEP}].`);
  const steps: CanarySettings["steps"][number][] = [];
  for (const step of input as readonly unknown[]) {
    const name = `canary step ${steps.length + 1}`;
    steps.push(readStep(step, steps.at(-1)?.percent ?? 0, (reason) => reject(`${name} ${reason}.`)));
  }
  return { steps, limits: { ...limits, ...readDeadline(maxWait, onInconclusive, fault) } };
}

function readDeadline(maxWait: unknown, onInconclusive: unknown, fault: ErrorFactory): Partial<CanaryRules> {
  const reject = (name: string, expected: string, value: unknown): Error =>
    fault(`"canary.${name}" must be ${expected}, but it is ${JSON.stringify(value)}.`, name);
  const maxWaitMs = readDuration(maxWait);
  if (maxWait !== undefined && maxWaitMs === undefined)
    throw reject("maxWait", 'a duration from one second to seven days, such as "1h"', maxWait);
  if (onInconclusive !== undefined && onInconclusive !== "rollback" && onInconclusive !== "continue")
    throw reject("onInconclusive", '"rollback" or "continue"', onInconclusive);
  return {
    ...(maxWaitMs !== undefined && { maxWaitMs }),
    ...(onInconclusive !== undefined && { onInconclusive }),
  };
}

/** Returns milliseconds, or undefined if the value is not a duration in the allowed range. */
function readDuration(value: unknown): number | undefined {
  const ms = typeof value === "string" ? parseDuration(value) : undefined;
  return ms === undefined || ms < DURATION_MS_MIN || ms > DURATION_MS_MAX ? undefined : Math.ceil(ms);
}

function readStep(
  step: unknown,
  percentBefore: number,
  fault: ErrorFactory,
): CanarySettings["steps"][number] {
  if (!isRecordLike(step)) throw fault(`must be an object, such as ${STEP}`);
  const { percent, duration, ...others } = step;
  const [other] = Object.keys(others);
  if (other !== undefined)
    throw fault(`has an unknown setting "${other}". Valid settings: percent, duration`);
  if (percent === 100)
    throw fault(
      "has 100%. Remove the step, because the new version receives all traffic after the last step",
    );
  if (typeof percent !== "number" || !Number.isInteger(percent) || percent < 1 || percent > PERCENT_MAX)
    throw fault(`must have a "percent" that is a whole number from 1 to ${PERCENT_MAX}`);
  if (percent <= percentBefore) throw fault('must have a higher "percent" than the previous step');
  const durationMs = readDuration(duration);
  if (durationMs === undefined)
    throw fault('must have a "duration" from one second to seven days, such as "10m"');
  return { percent, durationMs };
}

/** Formats the steps, such as "5% for 10m, 50% for 1h". */
export function formatCanarySteps({ steps }: CanarySettings): string {
  return steps.map(({ percent, durationMs }) => `${percent}% for ${formatDuration(durationMs)}`).join(", ");
}
