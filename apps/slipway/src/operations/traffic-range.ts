/** Divides a requested time range into intervals that the traffic history can fill. */

import { TRAFFIC_RESOLUTIONS } from "../database/traffic-history.ts";
import { RefusedError } from "./dependencies.ts";

const MINUTE_MS = 60_000;
const HOUR_MS = 60 * MINUTE_MS;
const DAY_MS = 24 * HOUR_MS;
const RANGE_MS_MAX = 30 * DAY_MS;

/** The interval lengths that a response can have. The longest one covers any range with two intervals. */
const STEPS_MS: readonly number[] = [
  ...[10, 20, 30].map((seconds) => seconds * 1_000),
  ...[1, 2, 3, 5, 10, 15, 20, 30].map((minutes) => minutes * MINUTE_MS),
  ...[1, 2, 3, 6, 12].map((hours) => hours * HOUR_MS),
  ...[1, 2, 7, 30].map((days) => days * DAY_MS),
];

export interface RequestedRange {
  /** The length of a range that ends now, in milliseconds. Default: one hour. */
  readonly last?: number;
  readonly from?: number;
  /** Default: now. */
  readonly to?: number;
  /** The maximum number of intervals. At least 2. */
  readonly points: number;
}

/** Intervals start at `from + i * stepMs`. All times are in epoch milliseconds. */
export interface TrafficRange {
  readonly from: number;
  /** The end of the data. It equals `now` if the last interval is unfinished. */
  readonly to: number;
  readonly now: number;
  readonly stepMs: number;
}

/** Widens the range to whole intervals of the shortest possible length, and limits it to the last 30 days. */
export function toTrafficRange({ last, points, ...input }: RequestedRange, now: number): TrafficRange {
  if (last !== undefined && (input.from !== undefined || input.to !== undefined))
    throw new RefusedError("invalid", 'Specify either "last", or "from" and "to".');
  if (input.to !== undefined && (input.from === undefined || input.from >= input.to))
    throw new RefusedError("invalid", '"to" requires a "from" that is earlier.');
  const clamped = (time: number): number => Math.min(Math.max(time, now - RANGE_MS_MAX), now);
  const start = clamped(input.from ?? now - (last ?? HOUR_MS));
  const end = clamped(input.to ?? now);
  const rangeWith = (stepMs: number): TrafficRange => ({
    from: Math.floor(start / stepMs) * stepMs,
    to: Math.min(Math.ceil(end / stepMs) * stepMs, now),
    now,
    stepMs,
  });
  const isPossible = ({ from, to, stepMs }: TrafficRange): boolean =>
    to - from <= points * stepMs && from >= now - chooseResolution(stepMs).keepMs;
  return STEPS_MS.map(rangeWith).find(isPossible) ?? rangeWith(RANGE_MS_MAX);
}

/** Returns the longest stored resolution that divides `stepMs`. */
export function chooseResolution(stepMs: number): (typeof TRAFFIC_RESOLUTIONS)[number] {
  const resolution = TRAFFIC_RESOLUTIONS.findLast((each) => stepMs % each.stepMs === 0);
  if (resolution === undefined) throw new Error(`No stored resolution divides ${stepMs} ms.`);
  return resolution;
}
