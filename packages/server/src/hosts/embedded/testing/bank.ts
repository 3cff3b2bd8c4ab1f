/**
 * A fake bank that honors idempotency keys, and helpers that restart invocations, for tests that detect duplicate side
 * effects.
 */
import { readRestartQuestions } from "@holdfast/protocol";
import { TerminalError, type Context, type RunOptions } from "@holdfast/sdk";
import { until } from "@holdfast/testkit";

import { runCallAction } from "../../../admin/operations/actions/invocation-actions.ts";
import { AuditLog } from "../../../admin/operations/audit/audit-log.ts";
import { BulkJobManager } from "../../../admin/operations/bulk/bulk-actions.ts";
import type { BulkJobSpec } from "../../../admin/operations/bulk/bulk-job.ts";
import type { ActionRequest } from "../../../admin/operations/invocations/action-request.ts";
import type { TestEngine } from "../test-engine.ts";
import { rowOf } from "./semantics-harness.ts";

export const FROM_FAILED: ActionRequest = { action: "restart", fromCommand: "failed" };

export class Bank {
  /** The charged accounts, in order. */
  readonly charged: string[] = [];
  /** The account of every request, including repeated requests. */
  readonly asked: string[] = [];
  readonly refused = new Set<string>();
  /** Accounts whose charges succeed, but whose responses are lost. */
  readonly silent = new Set<string>();
  readonly #wasRefused = new Map<string, boolean>();

  charge(
    ctx: Context,
    account = "ada",
    options: RunOptions<void> = {},
    name = `charge ${account}`,
  ): Promise<void> {
    const retry = { attempts: 2, initial: 0 };
    return ctx.run(name, ({ idempotencyKey }) => this.request(account, idempotencyKey), {
      retry,
      ...options,
    });
  }

  request(account: string, key: string): void {
    this.asked.push(account);
    if (!this.#wasRefused.has(key)) {
      this.#wasRefused.set(key, this.refused.has(account));
      if (!this.refused.has(account)) this.charged.push(account);
    }
    if (this.#wasRefused.get(key) === true) throw new TerminalError(`the card of ${account} is refused`);
    if (this.silent.has(account)) throw new Error("socket hang up");
  }

  clearFailures(): void {
    this.refused.clear();
    this.silent.clear();
  }
}

/** Restarts an invocation, advances the clock by a minute, and returns the ID of the new invocation. */
export async function restart(engine: TestEngine, id: string, request = FROM_FAILED): Promise<string> {
  const { newInvocationId = "" } = await runCallAction(engine.engine, rowOf(engine, id), request);
  await engine.advance("1m");
  return newInvocationId;
}

/** Restarts every failed invocation from its failed step, and advances the clock by a minute. */
export async function restartFailures(engine: TestEngine, more: Partial<BulkJobSpec> = {}) {
  const audit = new AuditLog(engine.engine, { keptMs: 1_000, entriesMax: 10 });
  const bulk = new BulkJobManager({
    engine: engine.engine,
    audit,
    onInternalError: rethrow,
    onAction: () => {},
  });
  const order = {
    request: FROM_FAILED,
    filter: { result: "failure" },
    dryRun: false,
    limit: 100,
    repeat: false,
  } as const;
  const progress = await bulk.start({ ...order, operator: { role: "admin" }, ...more });
  await until(async () => {
    await engine.advance("1s");
    return progress.finished;
  });
  await engine.advance("1m");
  return progress;
}

function rethrow(error: unknown): never {
  throw error;
}

/** Returns the questions of a restart as "KIND: NAME". Fails if the restart does not ask. */
export async function questionsOf(restarting: Promise<unknown>): Promise<string[]> {
  const error: unknown = await restarting.then(
    () => new Error("the restart did not ask"),
    (reason: unknown) => reason,
  );
  const questions = readRestartQuestions(error);
  if (questions.length === 0) throw error;
  return questions.map(({ kind, name }) => `${kind}: ${name}`);
}

/** Like `restart`, but confirms that the work after an undone step is still valid. Answers no other question. */
export async function restartKeepingLaterWork(
  engine: TestEngine,
  id: string,
  request = FROM_FAILED,
): Promise<string> {
  try {
    return await restart(engine, id, request);
  } catch (error) {
    const names = readRestartQuestions(error).flatMap(({ kind, name }) =>
      kind === "after-undo" ? name : [],
    );
    if (names.length === 0) throw error;
    return restart(engine, id, { ...request, keep: [...(request.keep ?? []), ...names] });
  }
}
