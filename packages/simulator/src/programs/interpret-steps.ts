/** Interprets steps according to the `plan` of their `run` node. */

import { RetryableError, TerminalError, type RunOptions } from "@holdfast/sdk";

import { askCommitQuestion } from "../../../sdk/src/testing/commit-question.ts";
import type { StepLimits } from "./host.ts";
import { withOutput, type StreamedResult } from "./interpret-streams.ts";
import type { RunNode } from "./program.ts";
import { withLoneSurrogate, duration, ledgerStep, recordVerb, type Scope } from "./scope.ts";

/**
 * The factor by which a step exceeds its timeout. The factor is smaller for steps that ignore their abort signal, because
 * those steps delay later work.
 */
const TOO_LONG = { heeding: 10, deaf: 2 };

type StepResult = string | StreamedResult;

export async function interpretRun(scope: Scope, node: RunNode, path: string): Promise<string | number> {
  const name = stepName(node, path);
  const work = ledgerStep(
    scope,
    name.toWellFormed(),
    (signal) => execute(scope, node, path, signal),
    limitsOf(node),
  );
  const step = node.writes === undefined ? work : withOutput(scope, node.writes, path, work);
  const stored = await scope.ctx.run<StepResult>(name, step, optionsOf(scope, node, path));
  const result = typeof stored === "string" ? stored : stored.result;
  return node.plan === "large" ? result.length : result;
}

/** The SDK's default `stopTimeout` for a step that has an undo function. */
const STOP_TIMEOUT_BEFORE_UNDO_MS = 30_000;

function limitsOf({ plan, ms, undo, stopTimeoutMs }: RunNode): Partial<StepLimits> {
  const stopMs = stopTimeoutMs ?? (undo === undefined ? undefined : STOP_TIMEOUT_BEFORE_UNDO_MS);
  return {
    ...(stopMs === undefined ? {} : { stopTimeoutMs: stopMs }),
    ...(plan === "timeout" ? { timeoutMs: ms } : {}),
  };
}

/** The maximum duration of a slow undo. */
const UNDO_MS_MAX = 4_000;

/** Returns a step's name. Names are compared on replay, so they must depend only on the program. */
export function stepName({ isCut }: RunNode, path: string): string {
  return isCut === true ? withLoneSurrogate(`step ${path}`) : `step ${path}`;
}

/** Returns the error message of a step that fails terminally. */
export function terminalErrorText(path: string): string {
  return `refused at ${path}`;
}

async function execute(scope: Scope, node: RunNode, path: string, signal: AbortSignal): Promise<string> {
  const { host, ctx } = scope;
  const { plan, ms, times, deaf } = node;
  switch (plan) {
    case "value":
      return path;
    case "large":
      return "x".repeat(ms);
    case "slow":
      await takeTime(scope, node, ms, signal);
      return path;
    case "timeout":
      if (host.fails(ctx.invocationId, path, times))
        await takeTime(scope, node, ms * (deaf === true ? TOO_LONG.deaf : TOO_LONG.heeding), signal);
      return path;
    case "terminal":
      throw new TerminalError(terminalErrorText(path), { code: "refused", data: { place: path } });
    case "exhausted":
    case "hopeless":
      throw new Error(retryableErrorText(path));
    case "flaky":
    case "retried":
      if (host.fails(ctx.invocationId, path, times)) throw new Error(retryableErrorText(path));
      return path;
    case "retry-after":
      if (host.fails(ctx.invocationId, path, times))
        throw new RetryableError(retryableErrorText(path), { retryAfter: retryAfterOf(node) });
      return path;
    case "asks":
      if (host.fails(ctx.invocationId, path, times))
        askCommitQuestion({ fingerprint: path, step: path, evidence: "", lost: [], hasMore: false });
      return path;
  }
}

/**
 * Waits for `ms`. Throws if the step is stopped, unless the step ignores its abort signal. Throwing keeps the ledger from
 * showing the step as done when its result is discarded.
 */
async function takeTime({ host }: Scope, { deaf }: RunNode, ms: number, signal: AbortSignal): Promise<void> {
  if (deaf === true) {
    await host.sleepInStep(ms);
    return;
  }
  await host.sleepInStep(ms, signal);
  signal.throwIfAborted();
}

/** Returns the error message of a step that fails with a retryable error. */
export function retryableErrorText(path: string): string {
  return `fault at ${path}`;
}

function optionsOf(scope: Scope, node: RunNode, path: string): RunOptions<StepResult> {
  return {
    ...retryOf(node),
    ...stopOf(node),
    ...(node.undo === undefined ? {} : { undo: undoOf(scope, node, path) }),
  };
}

function retryAfterOf({ ms, after }: RunNode): string | number {
  switch (after) {
    case "fraction":
      return ms + 1 / 3;
    case "over":
      return -ms;
    case "duration":
      return duration(ms);
    case "seconds":
      return String(ms / 1_000);
    case "date":
      return "Thu, 01 Jan 2015 00:00:00 GMT";
    case "nonsense":
      return Number.NaN;
    default:
      return ms;
  }
}

function retryOf({ plan, times, ms, fractions }: RunNode): RunOptions<StepResult> {
  const retry =
    fractions === true
      ? ({ initial: "0.7ms", factor: 1.5, max: "20.5s" } as const)
      : ({ initial: "200ms", factor: 3, max: "20s" } as const);
  if (plan === "retried") return { retry };
  // A fractional number of attempts is rounded up.
  if (plan === "exhausted")
    return { retry: { ...retry, attempts: fractions === true ? times - 0.5 : times } };
  // No attempt limit is needed, because the step times out only `times` times.
  return plan === "timeout" ? { timeout: duration(ms), retry } : {};
}

function stopOf({ stopTimeoutMs }: RunNode): Pick<RunOptions<StepResult>, "stopTimeout"> {
  return stopTimeoutMs === undefined ? {} : { stopTimeout: duration(stopTimeoutMs) };
}

/** Returns the error message of an undo that fails terminally. */
function irreversible(path: string): string {
  return `cannot undo ${path}`;
}

function undoOf(scope: Scope, node: RunNode, path: string): NonNullable<RunOptions<StepResult>["undo"]> {
  const { undo: how, ms, stopTimeoutMs } = node;
  const name = `undo ${stepName(node, path)}`.toWellFormed();
  const undo = async (signal: AbortSignal): Promise<string> => {
    recordVerb(scope, "undo");
    if (how === "refused") throw new TerminalError(irreversible(path));
    if (how === "slow") await takeTime(scope, node, Math.min(ms, UNDO_MS_MAX), signal);
    if (how === "flaky" && scope.host.fails(scope.ctx.invocationId, name, 1))
      throw new Error(retryableErrorText(name));
    return name;
  };
  const work = ledgerStep(scope, name, undo, stopTimeoutMs === undefined ? {} : { stopTimeoutMs });
  return { run: (_result, step) => work(step), retry: { initial: "500ms" }, ...stopOf(node) };
}
