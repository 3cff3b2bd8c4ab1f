/**
 * Moves open invocations to a deployment, as far as its code says that they go on there. Each move is a record that names the journal
 * and the code of its verdict, so an invocation that has gone on meanwhile stays where it is. A crash in between leaves each
 * invocation on one deployment or the other.
 */

import { setTimeout as wait } from "node:timers/promises";

import type { Invocation } from "@holdfast/engine";
import { HoldfastError, type CheckReport, type Verdict } from "@holdfast/protocol";

import type { EngineAccess } from "../../engine/engine-access.ts";
import { checkInvocations, type CheckOptions } from "../check/check.ts";
import { requireDeployment } from "../deployments/deployment-lookup.ts";
import { hasStoppedAtCode } from "./unserved.ts";

/** Waits before those that were running, or have gone on since their verdict, are judged again, ms. */
const AGAIN_MS = [50, 250, 1_000];

export type MoveOptions = CheckOptions & {
  /** Whether a paused invocation goes on after its move. Default: if it was paused for want of fitting code. */
  readonly resumes?: (row: Readonly<Invocation>) => boolean;
  /** Whether an invocation moves with this verdict. Default: if it goes on. */
  readonly takes?: (row: Readonly<Invocation>, verdict: Verdict) => boolean;
};

export type Moves = {
  /** The first verdicts. What does not go on is left untouched. */
  readonly report: CheckReport;
  readonly moved: number;
  /** Those that fit, and were executing a step whenever they could have moved. Moving again may get them. */
  readonly busy: readonly string[];
};

/**
 * Leaves out invocations that are bound to no deployment, because they start on the newest. Of those on this deployment, it resumes the
 * ones that had stopped at its earlier code.
 */
export async function moveInvocations(
  engine: EngineAccess,
  deployment: string,
  options: MoveOptions = {},
): Promise<Moves> {
  let moves = await moveOnce(engine, deployment, options);
  for (const ms of AGAIN_MS) {
    if (moves.busy.length === 0 || options.isStopped?.() === true) break;
    await wait(ms, undefined, { ref: false });
    const { moved, busy } = await moveOnce(engine, deployment, { ...options, filter: { ids: moves.busy } });
    moves = { report: moves.report, moved: moves.moved + moved, busy };
  }
  return moves;
}

async function moveOnce(engine: EngineAccess, to: string, options: MoveOptions): Promise<Moves> {
  const code = requireDeployment(engine.tables, to);
  const { id: deployment, revisions } = code;
  const busy: string[] = [];
  const underWay = new Set<Promise<void>>();
  let moved = 0;
  const move = async (row: Readonly<Invocation>, journalLength: number): Promise<void> => {
    const { id, status, target } = row;
    const resumes = (options.resumes ?? hasStoppedAtCode)(row);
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
    else if (outcome.ok) moved += 1;
  };
  const failures: unknown[] = [];
  const report = await checkInvocations(engine, code, {
    ...options,
    isLeftOut: (row) => row.deployment === undefined || options.isLeftOut?.(row) === true,
    onVerdict: (judged) => {
      options.onVerdict?.(judged);
      const row = engine.tables.invocations.get(judged.id);
      if (row === undefined || options.isStopped?.() === true) return;
      if (!(options.takes?.(row, judged.verdict) ?? judged.verdict.kind === "goes-on")) return;
      const done: Promise<void> = move(row, judged.journalLength)
        // An engine that is overloaded takes the record later.
        .catch(
          (error: unknown) =>
            void (error instanceof HoldfastError ? busy.push(row.id) : failures.push(error)),
        )
        .finally(() => underWay.delete(done));
      underWay.add(done);
    },
  });
  await Promise.all(underWay);
  if (failures.length > 0) throw failures[0];
  return { report, moved, busy };
}
