import { setTimeout as wait } from "node:timers/promises";

/** Long enough for any expected condition, even on a very busy machine. */
const WAIT_MS_MAX = 180_000;
const PAUSE_MS = 5;

export type WaitOptions = {
  readonly msMax?: number;
  readonly pauseMs?: number;
};

/**
 * Polls `check` until it returns a value other than `undefined` or `false`, and returns that value. By default it fails after
 * three minutes, with an error that includes `what`.
 */
export async function until<Value>(
  check: () => Value | Promise<Value>,
  what: string | (() => string) = String(check),
  { msMax = WAIT_MS_MAX, pauseMs = PAUSE_MS }: WaitOptions = {},
): Promise<Exclude<Value, undefined | false>> {
  const deadline = performance.now() + msMax;
  for (;;) {
    const found = await check();
    if (found !== undefined && found !== false) return found as Exclude<Value, undefined | false>;
    if (performance.now() > deadline)
      throw new Error(`Timed out after ${msMax} ms waiting for: ${typeof what === "string" ? what : what()}`);
    await wait(pauseMs);
  }
}
