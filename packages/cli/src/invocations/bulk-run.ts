/** Runs a bulk action on the server, and reports its result. */
import type { Client } from "@holdfast/client";
import {
  countNoun,
  groupRestartQuestions,
  escapeLine,
  type BulkProgress,
  type BulkRequest,
} from "@holdfast/protocol";

import { CliError } from "../cli-error.ts";
import { toErrorReport } from "../error-report.ts";
import { ExitCode } from "../exit-code.ts";
import type { CliOutput } from "../output/output.ts";
import { restartQuestionLines, type EnteredCliCommand } from "./restart-questions.ts";

/** The combined result of several bulk actions or their dry runs. */
export type BulkReport = Omit<BulkProgress, "id" | "startedAt">;

const SHOWN_MAX = 10;

/** Runs the requests sequentially. The server continues a job even if the CLI is stopped. */
export async function runBulkActions(
  client: Client,
  out: CliOutput,
  requests: readonly BulkRequest[],
  known: BulkReport["failed"],
): Promise<BulkReport> {
  const done: BulkProgress[] = [];
  for (const request of requests)
    done.push(await untilFinished(client, out, await client.admin.invocations.bulk(request)));
  const sum = (of: (progress: BulkProgress) => number): number =>
    done.reduce((total, progress) => total + of(progress), 0);
  const [first] = requests;
  const restarted = done.flatMap((progress) => progress.restarted ?? []);
  const reasons = done.flatMap((progress) => progress.reasons ?? []);
  const steps = done.flatMap((progress) => progress.steps ?? []);
  const questions = groupRestartQuestions(done.flatMap((progress) => progress.questions ?? []));
  const waitingForLock = sum((progress) => progress.waitingForLock ?? 0);
  const skippedCallees = sum((progress) => progress.skippedCallees ?? 0);
  const stopped = done.find((progress) => progress.stopped !== undefined)?.stopped;
  return {
    action: first?.action ?? "cancel",
    dryRun: first?.dryRun ?? false,
    matched: sum(({ matched }) => matched) + known.length,
    done: sum((progress) => progress.done),
    failedCount: sum(({ failedCount }) => failedCount) + known.length,
    failed: [...known, ...done.flatMap(({ failed }) => failed)],
    leftOutCount: sum(({ leftOutCount }) => leftOutCount),
    leftOut: done.flatMap(({ leftOut }) => leftOut),
    ...(restarted.length === 0 ? {} : { restarted }),
    ...(reasons.length === 0 ? {} : { reasons }),
    ...(steps.length === 0 ? {} : { steps }),
    ...(questions.length === 0 ? {} : { questions }),
    ...(waitingForLock === 0 ? {} : { waitingForLock }),
    ...(skippedCallees === 0 ? {} : { skippedCallees }),
    finished: true,
    ...(stopped === undefined ? {} : { stopped }),
  };
}

async function untilFinished(client: Client, out: CliOutput, started: BulkProgress): Promise<BulkProgress> {
  let last = started;
  try {
    for await (const progress of client.admin.invocations.followBulk(started)) {
      const { matched, done, failedCount, dryRun, finished } = progress;
      last = progress;
      if (!finished)
        out.progress(
          dryRun ? `${matched} found` : `${done + failedCount} processed, ${matched} found so far`,
        );
    }
  } catch (error) {
    const { error: code, message, exitCode } = toErrorReport(error);
    if (started.dryRun || exitCode !== ExitCode.unreachable) throw error;
    // Warn against repeating the command: a second bulk restart would also match the invocations that the first one created.
    const hint = `Do not repeat the command. The job resumes when the server is available again. To check its progress: holdfast jobs describe ${started.id}`;
    throw new CliError(code, message, { exitCode, hint });
  }
  out.endProgress();
  return last;
}

/** Prints the steps that the restarts in a dry run would keep or repeat. */
export function showRestartSteps({ steps = [] }: BulkReport, out: CliOutput): void {
  if (steps.length === 0) return;
  out.print();
  out.list(steps, [
    ["STEP", ({ name }) => name, "shrinks"],
    ["KEPT", ({ kept }) => kept, "right"],
    ["REPEATED", ({ again }) => again, "right"],
    ["SAME KEY", ({ sameKey }) => sameKey, "right"],
  ]);
  out.print();
}

/** Prints where restarts begin, which invocations were skipped or failed and why, and the questions that `command` left open. */
export function printBulkReport(report: BulkReport, out: CliOutput, command?: EnteredCliCommand): void {
  const { action, dryRun, reasons = [], leftOutCount, leftOut, failedCount, failed, stopped } = report;
  const { questions, waitingForLock, skippedCallees } = report;
  printNotes(
    reasons.map(({ reason, count }) => `${count}  ${reason}`),
    out,
  );
  if (stopped !== undefined) out.note(`Stopped early: ${escapeLine(stopped)}`);
  if (leftOutCount > 0) {
    out.note(
      action === "move"
        ? `${leftOutCount} already on the target deployment:`
        : `${leftOutCount} skipped because they were cancelled or would repeat work (--repeat allows repeated work):`,
    );
    printNotes(
      leftOut.map(({ id, reason }) => `${id}  ${reason}`),
      out,
    );
  }
  if (failedCount > 0) {
    out.note(dryRun ? `${failedCount} would be rejected:` : `${failedCount} failed:`);
    printNotes(
      failed.map(({ id, message, code }) => `${id}  ${message}  (${code})`),
      out,
    );
  }
  if (skippedCallees !== undefined)
    out.note(`Callees that changed during their restart and remain failed: ${skippedCallees}`);
  if (waitingForLock !== undefined) {
    out.note(
      `${countNoun(waitingForLock, "restart")} had to wait for a lock, and may still stop with restart-unsafe if the state has changed.`,
    );
    out.note(
      "To find those that stopped, run: holdfast invocations failures. If their kept results do not depend on the changed state, restart them with --from failed --reread-state.",
    );
  }
  if (questions !== undefined)
    for (const line of restartQuestionLines(questions, { command })) out.note(line);
}

function printNotes(lines: readonly string[], out: CliOutput): void {
  for (const line of lines.slice(0, SHOWN_MAX)) out.note(`  ${escapeLine(line)}`);
  if (lines.length > SHOWN_MAX) out.note(`  … use --json to list ${lines.length} of them`);
}
