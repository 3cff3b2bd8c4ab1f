import type { Holdfast } from "@holdfast/server";

/**
 * A value high enough to disable the engine's crash limit in practice. In Slipway, an invocation is never the cause of a
 * crash: builds and instances run in other processes, and users can kill the Slipway process at any time.
 */
const CRASHES_MAX = 1_000_000;

type EngineOptions = Pick<
  Parameters<typeof Holdfast.open>[0],
  "limits" | "drainTimeout" | "log" | "onWarning"
>;

/** Returns the options other than the location of the engine's log. */
export function engineOptions(onWarning: (message: string) => void, logSlowAfterMs?: number): EngineOptions {
  return {
    limits: { crashesMax: CRASHES_MAX, ...(logSlowAfterMs === undefined ? {} : { logSlowAfterMs }) },
    // Do not wait for running steps on shutdown. Steps are safe to repeat, and builds can take a long time.
    drainTimeout: 0,
    log: ({ service, key, message, errorCode }) => {
      // Do not warn about store outages. They are already shown as failed attempts of the affected step.
      if (errorCode !== "store_unavailable") onWarning(`${service}/${key}: ${message}`);
    },
    onWarning,
  };
}
