/** Runs a bulk action on the server, and reports its result. */
import { HoldfastClientError, type Client } from "@holdfast/client";
import {
  countNoun,
  groupRestartQuestions,
  escapeLine,
  RestartTableBuilder,
  restartTableOf,
  type BulkProgress,
  type BulkRequest,
} from "@holdfast/protocol";

import { CliError } from "../cli-error.ts";
import { toErrorReport } from "../error-report.ts";
import { ExitCode } from "../exit-code.ts";
import type { CliOutput } from "../output/output.ts";
import { restartTableLines } from "./restart-plan.ts";
import { answerCommandLines, type EnteredCliCommand } from "./restart-questions.ts";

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
    done.push(await untilFinished(client, out, await startBulkAction(client, request)));
  const sum = (of: (progress: BulkProgress) => number): number =>
    done.reduce((total, progress) => total + of(progress), 0);
  const [first] = requests;
  const restarted = done.flatMap((progress) => progress.restarted ?? []);
  const reasons = done.flatMap((progress) => progress.reasons ?? []);
  const steps = done.flatMap((progress) => progress.steps ?? []);
  const questions = groupRestartQuestions(done.flatMap((progress) => progress.questions ?? []));
  const tables = done.flatMap((progress) => restartTableOf(progress) ?? []);
  const merged = new RestartTableBuilder();
  for (const table of tables) merged.addTable(table);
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
    ...(tables.length === 0 ? {} : { table: merged.build() }),
    ...(questions.length === 0
      ? {}
      : { questions, needsChoiceCount: sum((progress) => progress.needsChoiceCount ?? 0) }),
    ...(waitingForLock === 0 ? {} : { waitingForLock }),
    ...(skippedCallees === 0 ? {} : { skippedCallees }),
    finished: true,
    ...(stopped === undefined ? {} : { stopped }),
  };
}

/** A server of release 0.5 rejects `includeSkipped`. If the field is false, that server applies its own rules instead. */
async function startBulkAction({ admin }: Client, request: BulkRequest): Promise<BulkProgress> {
  const { includeSkipped, ...compatible } = request;
  try {
    return await admin.invocations.bulk(request);
  } catch (error) {
    const isUnsupported = error instanceof HoldfastClientError && error.details["field"] === "includeSkipped";
    if (!isUnsupported || includeSkipped !== false) throw error;
    return admin.invocations.bulk(compatible);
  }
}

export async function untilFinished(
  client: Client,
  out: CliOutput,
  started: BulkProgress,
): Promise<BulkProgress> {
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

/** Prints where restarts begin, which invocations were skipped or failed and why, and the plan with its open questions. */
export function printBulkReport(report: BulkReport, out: CliOutput, command?: EnteredCliCommand): void {
  const { action, dryRun, reasons = [], leftOutCount, leftOut, failedCount, failed, stopped } = report;
  const { questions, needsChoiceCount = 0, waitingForLock, skippedCallees } = report;
  printNotes(
    reasons.map(({ reason, count }) => `${count}  ${reason}`),
    out,
  );
  if (stopped !== undefined) out.note(`Stopped early: ${escapeLine(stopped)}`);
  if (leftOutCount > 0) {
    out.note(
      action === "move" ? `${leftOutCount} already on the target deployment:` : `${leftOutCount} skipped:`,
    );
    printNotes(
      leftOut.map(({ id, reason }) => `${id}  ${reason}`),
      out,
    );
    if (action === "restart")
      out.note(
        "With --include-skipped, a restart includes work that needs no repair. With --repeat, it repeats work.",
      );
  }
  if (needsChoiceCount > 0)
    out.note(`Waiting for your choices: ${countNoun(needsChoiceCount, "invocation")}.`);
  // Without a command to repeat, the operator needs the IDs.
  const rejectedCount = failedCount - (command === undefined ? 0 : needsChoiceCount);
  if (rejectedCount > 0) {
    out.note(dryRun ? `${rejectedCount} would be rejected:` : `${rejectedCount} failed:`);
    printNotes(
      failed
        .filter(({ needsChoice }) => command === undefined || needsChoice !== true)
        .map(({ id, message, code }) => `${id}  ${message}  (${code})`),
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
  const table = restartTableOf(report);
  // A server of release 0.5 sends no table of steps.
  if (table?.rows.some(({ outcome }) => outcome !== undefined) !== true)
    for (const { name, kept, again, sameKey } of report.steps ?? [])
      out.print(`${escapeLine(name)}: ${kept} kept, ${again} repeated, ${sameKey} with the same key`);
  if (table === undefined) return;
  const lines = ["", ...restartTableLines(table)];
  if (questions === undefined) for (const line of [...lines, ""]) out.print(line);
  else for (const line of [...lines, ...answerCommandLines(table, command)]) out.note(line);
}

function printNotes(lines: readonly string[], out: CliOutput): void {
  for (const line of lines.slice(0, SHOWN_MAX)) out.note(`  ${escapeLine(line)}`);
  if (lines.length > SHOWN_MAX) out.note(`  … use --json to list ${lines.length} of them`);
}
