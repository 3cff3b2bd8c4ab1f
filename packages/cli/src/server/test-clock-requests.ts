/**
 * Reads the requests that advance the clock of `holdfast test-server`, one JSON line each. They arrive on standard input
 * instead of a port, so only the process that started the server can move its clock.
 */
import type { TestServer } from "@holdfast/server/test-server";

import type { CliInputStream } from "../process-environment.ts";
import { waitForAbort } from "./shutdown-signal.ts";

/** The last millisecond of the year 9999. */
export const TEST_TIME_MAX = 253_402_300_799_999;
const LINE_LENGTH_MAX: number = 4 * 1024 * 1024;
const TIMEOUT_MS_DEFAULT = 30_000;
const RUNNING_SHOWN = 5;

type ServerClock = TestServer["clock"];
type ClockRequest = {
  readonly advanceMs: number;
  readonly keep: readonly string[];
  readonly timeoutMs: number;
};

/** Sends one response for each line, in order. Returns when the input ends or `stop` aborts, also during a request. */
export async function answerClockRequests(
  clock: ServerClock,
  input: CliInputStream,
  send: (response: object) => void,
  stop: AbortSignal,
): Promise<void> {
  const closed = new AbortController();
  const signal = AbortSignal.any([stop, closed.signal]);
  let responses = Promise.resolve();
  const enqueue = (line: string | undefined): void => {
    responses = responses.then(async () =>
      send({ ...(await respond(clock, line, signal)), now: clock.now() }),
    );
    responses.catch(() => closed.abort());
  };
  // Undefined while the rest of an oversized line is discarded.
  let partial: string | undefined = "";
  const onData = (chunk: string): void => {
    for (const [index, part] of chunk.split("\n").entries()) {
      if (index > 0) {
        enqueue(partial);
        partial = "";
      }
      partial =
        partial === undefined || partial.length + part.length > LINE_LENGTH_MAX ? undefined : partial + part;
    }
  };
  input.setEncoding("utf8");
  input.on("data", onData);
  for (const event of ["end", "error"]) input.once(event, () => closed.abort());
  await waitForAbort(signal);
  input.off("data", onData);
  input.pause();
  await responses.catch((error: unknown) => {
    if (error !== signal.reason) throw error;
  });
}

async function respond(clock: ServerClock, line: string | undefined, signal: AbortSignal): Promise<object> {
  const request = line === undefined ? "the line is longer than 4 MiB" : parseRequest(line, clock.now());
  if (typeof request === "string")
    return {
      error: "request-invalid",
      message: `The request is invalid: ${request}. Send a line such as {"advanceMs":60000}.`,
    };
  const { advanceMs, keep, timeoutMs } = request;
  const result = await clock.advance(advanceMs, { keep, timeoutMs, signal });
  if (result.kind === "advanced") return { remainingMs: result.remainingMs, completed: result.completed };
  const running = result.running.slice(0, RUNNING_SHOWN).join(", ") || "work that keeps starting more work";
  return {
    error: "clock-blocked",
    message: `The clock cannot advance, because this is still running after ${timeoutMs} ms: ${running}. Let every step return before you advance the clock, or increase the timeout.`,
  };
}

/** Returns the reason if the line is invalid. */
function parseRequest(line: string, now: number): ClockRequest | string {
  let fields: Record<string, unknown>;
  try {
    fields = { ...(JSON.parse(line) as object) };
  } catch {
    return "the line is not JSON";
  }
  const { advanceMs, keep = [], timeoutMs = TIMEOUT_MS_DEFAULT, ...others } = fields;
  if (!isCount(advanceMs)) return "advanceMs must be an integer of at least 0";
  if (now + advanceMs > TEST_TIME_MAX) return "advanceMs would move the clock beyond the year 9999";
  if (!isCount(timeoutMs) || timeoutMs === 0) return "timeoutMs must be an integer of at least 1";
  if (!Array.isArray(keep) || !keep.every((id) => typeof id === "string"))
    return "keep must be an array of invocation IDs";
  const [unknown] = Object.keys(others);
  return unknown === undefined
    ? { advanceMs, keep, timeoutMs }
    : `the field ${JSON.stringify(unknown)} is unknown`;
}

function isCount(value: unknown): value is number {
  return Number.isSafeInteger(value) && (value as number) >= 0;
}
