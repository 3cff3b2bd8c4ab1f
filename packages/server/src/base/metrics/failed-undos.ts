/**
 * Collects invocations that completed with a step that was not undone. They are collected as they complete, because
 * retention could remove them before a search finds them.
 */

import { isNamedUndoStep, lastAttemptFailure, invocationTags, type Invocation } from "@holdfast/engine";
import {
  truncateText,
  readSkippedUndos,
  UNDO_PREFIX,
  type Tags,
  FAILED_UNDOS_KEY,
  redactMessage,
} from "@holdfast/protocol";

/** The maximum number of entries per handler between two calls to `take`. Additional ones are only counted. */
export const FAILED_UNDOS_MAX = 200;
const CAUSE_LENGTH_MAX = 400;

/** "failed-undo": an undo step or cleanup failed. "skipped-undo": a step with an unknown outcome was not undone. */
export type UndoProblem = "failed-undo" | "skipped-undo";

export type FailedUndo = {
  readonly id: string;
  readonly at: number;
  /** "STEP: ERROR", one line for each step. For skipped undos, the names of the steps. */
  readonly cause: string;
  readonly tags: Tags | undefined;
};

export type HandlerFailedUndos = {
  readonly problem: UndoProblem;
  readonly service: string;
  readonly handler: string;
  readonly listed: FailedUndo[];
  unlisted: number;
  lastAt: number;
};

export class FailedUndoTracker {
  #byHandler = new Map<string, HandlerFailedUndos>();

  /** Records failed and skipped undos. Ignores invocations that have neither or are already listed. */
  record(row: Readonly<Invocation>): void {
    this.#add("failed-undo", row, causeOf(row));
    this.#add("skipped-undo", row, skippedUndoCause(row));
  }

  #add(problem: UndoProblem, row: Readonly<Invocation>, cause: string | undefined): void {
    if (cause === undefined) return;
    const { id, completedAt: at, target } = row;
    const { service, handler } = target;
    const key = `${problem} ${service}/${handler}`;
    const undos = this.#byHandler.get(key) ?? {
      problem,
      service,
      handler,
      listed: [],
      unlisted: 0,
      lastAt: 0,
    };
    this.#byHandler.set(key, undos);
    if (undos.listed.some((one) => one.id === id)) return;
    undos.lastAt = Math.max(undos.lastAt, at);
    if (undos.listed.length >= FAILED_UNDOS_MAX) undos.unlisted += 1;
    else
      undos.listed.push({ id, at, cause: truncateText(cause, CAUSE_LENGTH_MAX), tags: invocationTags(row) });
  }

  take(): readonly HandlerFailedUndos[] {
    const taken = [...this.#byHandler.values()];
    this.#byHandler = new Map();
    return taken;
  }
}

export function skippedUndoSteps({ result }: Readonly<Invocation>): readonly string[] {
  return result?.kind === "failure" ? readSkippedUndos(result.failure) : [];
}

export function skippedUndoCause(row: Readonly<Invocation>): string | undefined {
  const names = skippedUndoSteps(row);
  if (names.length === 0) return undefined;
  return `${names.length === 1 ? "step" : "steps"} ${names.join(", ")} may have taken effect`;
}

function causeOf(row: Readonly<Invocation>): string | undefined {
  if (row.result?.kind !== "failure") return undefined;
  const listed = row.result.failure.metadata?.findLast(([key]) => key === FAILED_UNDOS_KEY)?.[1];
  if (listed !== undefined) return redactMessage(listed);
  // An operator or `whenExhausted: "kill"` ended the invocation while an undo step was failing.
  const { relatedCommandName: step = "", message = "", code } = lastAttemptFailure(row) ?? {};
  return isNamedUndoStep(row, step)
    ? `${step.slice(UNDO_PREFIX.length)}: ${redactMessage(message, code)}`
    : undefined;
}
