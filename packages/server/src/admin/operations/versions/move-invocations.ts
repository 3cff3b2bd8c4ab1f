/**
 * Moves in-flight invocations to a deployment if a replay check finds them compatible with its code. Each move is a record
 * that identifies the journal and the code that were checked, so an invocation that has made progress in the meantime is not
 * moved. After a crash, each invocation is on one deployment or the other.
 */

import { isPausedByOperator, type Invocation } from "@holdfast/engine";
import { HoldfastError, type Verdict } from "@holdfast/protocol";

import type { EngineAccess } from "../../../runtime/index.ts";
import { runCompatCheck, type CompatOptions } from "../check/compatibility-check.ts";
import { requireDeployment } from "../registry/deployment-lookup.ts";
import { lacksCompatibleCode } from "./unserved-invocations.ts";

/** The delays, in milliseconds, before rechecking invocations that were running or have made progress since their verdict. */
const RETRY_MS = [50, 250, 1_000];

export type MoveCallsOptions = CompatOptions & {
  /**
   * Returns true if a paused invocation should resume after its move. By default, it resumes if it was paused for lack of
   * compatible code.
   */
  readonly resumes?: (row: Readonly<Invocation>) => boolean;
  /** Returns true if an invocation with this verdict should move. By default, only compatible invocations move. */
  readonly takes?: (row: Readonly<Invocation>, verdict: Verdict) => boolean;
};

/**
 * Moves compatible invocations to `deployment`. Invocations that are not pinned to a deployment are skipped, because they
 * start on the newest one. Invocations that are already on `deployment` are resumed if they had stopped because of its
 * earlier code. Returns the compatible invocations that were executing a step at each attempt. A later move may succeed.
 */
export async function moveInvocations(
  engine: EngineAccess,
  deployment: string,
  options: MoveCallsOptions,
): Promise<readonly string[]> {
  let busy = await moveOnce(engine, deployment, options);
  for (const ms of RETRY_MS) {
    if (busy.length === 0 || options.isStopped?.() === true) break;
    await engine.delay(ms);
    busy = await moveOnce(engine, deployment, { ...options, filter: { ids: busy } });
  }
  return busy;
}

async function moveOnce(
  engine: EngineAccess,
  to: string,
  options: MoveCallsOptions,
): Promise<readonly string[]> {
  const code = requireDeployment(engine.tables, to);
  const { id: deployment, revisions } = code;
  const busy: string[] = [];
  const inFlight = new Set<Promise<void>>();
  const move = async (row: Readonly<Invocation>, journalLength: number): Promise<void> => {
    const { id, status, target } = row;
    const resumes = options.resumes?.(row) ?? (lacksCompatibleCode(row) && !isPausedByOperator(row));
    if (row.deployment === deployment && !(resumes && (status === "paused" || status === "backing-off")))
      return;
    if (status === "running") {
      engine.askToSuspend(id);
      busy.push(id);
      return;
    }
    const revision = revisions[target.service] ?? 0;
    const outcome = await engine.propose({ kind: "move", id, deployment, revision, journalLength, resumes });
    if (outcome.ok && outcome.detail?.unchanged === true) busy.push(id);
  };
  const failures: unknown[] = [];
  await runCompatCheck(engine, code, {
    ...options,
    isLeftOut: (row) => row.deployment === undefined || options.isLeftOut?.(row) === true,
    onVerdict: (result) => {
      options.onVerdict?.(result);
      const row = engine.tables.invocations.get(result.id);
      if (row === undefined || options.isStopped?.() === true) return;
      if (!(options.takes?.(row, result.verdict) ?? result.verdict.kind === "goes-on")) return;
      const done: Promise<void> = move(row, result.journalLength)
        // If the engine is overloaded, the move is retried later.
        .catch(
          (error: unknown) =>
            void (error instanceof HoldfastError ? busy.push(row.id) : failures.push(error)),
        )
        .finally(() => inFlight.delete(done));
      inFlight.add(done);
    },
  });
  await Promise.all(inFlight);
  if (failures.length > 0) throw failures[0];
  return busy;
}
