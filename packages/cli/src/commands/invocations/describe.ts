import { isUtf8 } from "node:buffer";

import { HoldfastClientError, type Client } from "@holdfast/client";
import {
  auditActionText,
  formatExecutionCount,
  formatDuration,
  formatStepOutcome,
  escapeLine,
  formatTags,
  TIME_BREAKDOWN_LABELS,
  TIME_BREAKDOWN_ENTRIES_MAX,
  callTimeSpent,
  type AuditEntry,
  type FailureInfo,
  type InvocationDetail,
  type InvocationEventInfo,
  type InvokedBy,
  type JournalEntryInfo,
  type CallWaitInfo,
} from "@holdfast/protocol";

import { usageError } from "../../cli-error.ts";
import { type CliCommand, connectFlags, defineCommand, stringFlag } from "../../command.ts";
import { showCommitQuestion } from "../../invocations/commit-question-view.ts";
import {
  addressScopeFlag,
  INVOCATION_ARGUMENT_HELP,
  resolveInvocationArgument,
} from "../../invocations/single-invocation.ts";
import { invocationStatusCell } from "../../invocations/summary-table.ts";
import { formatTimeWithRelative, relativeTime, formatRetentionEnd } from "../../output/format-time.ts";
import type { CliOutput } from "../../output/output.ts";
import { formatValuePreview } from "../../output/print-value.ts";
import type { CliCell } from "../../output/table.ts";
import { printBlockingChain, showSlotHolders } from "../../shared/blocking-chain-view.ts";
import { printOnceOrWatch, watchOption } from "../../shared/watch.ts";

const ENTRIES_AT_END = 30;
/** The largest journal that is read in full just to compute the time breakdown. */
const TIMED_BYTES_MAX = 16 * 1024 * 1024;
const AUDIT_ENTRIES_SHOWN = 10;
const EVENTS_SHOWN = 20;
/** The maximum number of waits that the `reason` text mentions. */
const NAMED_IN_REASON = 2;

export const describe: CliCommand = defineCommand({
  args: [{ name: "invocation", help: INVOCATION_ARGUMENT_HELP }],
  options: {
    "full-journal": { type: "boolean", help: "show every entry of a long journal" },
    entry: stringFlag("N", "print only the full value or failure of this journal entry"),
    ...addressScopeFlag,
    ...watchOption,
    ...connectFlags,
  },
  examples: [
    { line: "holdfast invocations describe inv_1bcDe", help: "show the status and journal of an invocation" },
    { line: "holdfast invocations describe deploy/shop@42", help: "show the run of a workflow" },
    { line: "holdfast invocations describe inv_1bcDe --json", help: "for scripts: all details as JSON" },
  ],
  async run({ args: [provided = ""], options, out, client }) {
    const { invocations } = client.admin;
    const invocation = await resolveInvocationArgument(provided, { client, out, scope: options.scope });
    if (options.entry !== undefined) {
      if (!/^\d+$/.test(options.entry))
        throw usageError("--entry must be a journal entry number (0 or greater)");
      printPayload(await invocations.payload(invocation, Number(options.entry)), out);
      return;
    }
    const isFull = options["full-journal"];
    await printOnceOrWatch(options.watch, { client, out, invocation }, async () => {
      const started = await invocations.get(invocation);
      const isTimed = !out.isJson && started.journalBytes <= TIMED_BYTES_MAX;
      const detail = await invocations.withJournal(
        started,
        isFull ? Number.POSITIVE_INFINITY : isTimed ? TIME_BREAKDOWN_ENTRIES_MAX : 0,
      );
      const [entries, audit] = out.isJson
        ? [[], []]
        : await Promise.all([
            isFull ? detail.journal : fetchJournalEnds(client, detail),
            fetchAudit(client, detail.id),
          ]);
      out.result(detail, () => {
        show(detail, audit, out);
        showCommitQuestion(detail, out);
        if (detail.blockedBy !== undefined) printBlockingChain(detail.blockedBy, out);
        if (detail.slotHolders !== undefined) showSlotHolders(detail.slotHolders, out);
        showJournal(detail, entries, out);
        showSteps(detail, entries, out);
        showEvents(detail.events, out);
      });
    });
  },
});

/** Returns the first and last entries of a long journal, which show how the invocation started and where it is now. */
async function fetchJournalEnds(
  { admin }: Client,
  { id, journal, journalEntries }: InvocationDetail,
): Promise<readonly JournalEntryInfo[]> {
  if (journalEntries <= 2 * ENTRIES_AT_END) return journal;
  const from = journalEntries - ENTRIES_AT_END;
  const end =
    journal.length >= journalEntries
      ? journal.slice(from)
      : (await admin.invocations.journal(id, { from, limit: ENTRIES_AT_END })).items;
  return [...journal.slice(0, ENTRIES_AT_END), ...end];
}

/** Returns the operator actions on the invocation, oldest first. */
async function fetchAudit({ admin }: Client, id: string): Promise<readonly AuditEntry[]> {
  try {
    return (await admin.audit({ contains: id, limit: AUDIT_ENTRIES_SHOWN })).items.toReversed();
  } catch (error) {
    // Older servers have no audit log.
    if (error instanceof HoldfastClientError && error.code === "not-found") return [];
    throw error;
  }
}

/** Prints a payload as text, or in base64 if it is not valid UTF-8. */
function printPayload(bytes: Uint8Array, out: CliOutput): void {
  const isText = isUtf8(bytes);
  const text = Buffer.from(bytes).toString(isText ? "utf8" : "base64");
  if (!isText) out.note("The value is binary and is printed as base64.");
  out.printText(text);
}

function auditText({ action, target, detail, name, from, at, reason }: AuditEntry, now: number): string {
  const what = `${auditActionText(action)} ${target}${detail === undefined ? "" : ` (${detail})`}`;
  const why = reason === undefined ? "" : `: ${reason}`;
  return escapeLine(`${name ?? from ?? "the server"} ${what}, ${relativeTime(at, now)}${why}`);
}

function show(detail: InvocationDetail, audit: readonly AuditEntry[], out: CliOutput): void {
  const { now } = out;
  const { attempt, retryCount } = detail;
  const retries = retryCount > 0 ? `, ${retryCount} failed since the last progress` : "";
  out.print(`${out.paint("bold", detail.id)}  ${escapeLine(detail.target)}`);
  out.print();
  out.fields([
    ["Status", invocationStatusCell(detail)],
    ["Cleanup", detail.cleanupFailed === true ? "failed; some work may not have been undone" : undefined],
    ["Reason", detail.reason === undefined ? undefined : escapeLine(detail.reason.text)],
    ["Cause", detail.blockedBy === undefined ? undefined : escapeLine(detail.blockedBy.text)],
    ["Created", `${formatTimeWithRelative(detail.createdAt, now)} by ${callerText(detail.invokedBy)}`],
    ["Scheduled", formatTimeWithRelative(detail.scheduledAt, now)],
    ["Started", formatTimeWithRelative(detail.startedAt, now)],
    ["Deadline", formatTimeWithRelative(detail.deadline, now)],
    ["Completed", formatTimeWithRelative(detail.completedAt, now)],
    ["Time", timeText(detail, now)],
    ["Retained until", formatRetentionEnd(detail.retentionUntil, now)],
    ["Attempt", attempt > 0 ? `${attempt}${retries}` : undefined],
    ["Next retry", formatTimeWithRelative(detail.nextRetryAt, now)],
    ["Deployment", detail.deployment],
    ...formatTags(detail.tags).map((tag) => ["Tag", escapeLine(tag)] as const),
    ["Scope", detail.scope],
    ["Limit key", detail.limitKey],
    [
      "Queue",
      detail.queue &&
        Object.entries(detail.queue)
          .map(([name, value]) => `${name}=${value}`)
          .join(", "),
    ],
    ["Idempotency key", detail.idempotencyKey],
    ["Streams", detail.streams?.map(({ name }) => escapeLine(name)).join(", ")],
    ["Restarted from", detail.restartedFrom],
    ["Restarted as", detail.restartedAs],
    ["Cancellation", detail.cancelRequested === true ? "requested" : undefined],
    ...audit.map((entry) => ["Operator", auditText(entry, now)] as const),
    ...listWaits(detail).map((wait) => ["Waiting for", waitText(wait, now)] as const),
    ["Waits", detail.waitingForCount === undefined ? undefined : `${detail.waitingForCount} total`],
    ["Failure", failureCell(detail.failure, detail)],
    ["Cancel reason", detail.failure?.cancelReason],
    ["Abandoned steps", detail.failure?.abandonedSteps?.map((name) => escapeLine(name)).join(", ")],
    ["Failure handler", detail.failureHandler],
    ["Last failure", detail.failure === undefined ? failureCell(detail.lastFailure, detail, now) : undefined],
  ]);
}

/**
 * Formats the time breakdown, such as "5m 20s: calls 4m, your steps 1m 20s". Returns undefined for older servers, which do
 * not report the gaps between attempts.
 */
function timeText(detail: InvocationDetail, now: number): string | undefined {
  if (detail.breaks === undefined || !detail.journalKept) return undefined;
  const { totalMs, parts } = callTimeSpent(detail, detail.journal, now);
  if (parts.length === 0) return undefined;
  const named = parts.map(({ kind, ms }) => `${TIME_BREAKDOWN_LABELS[kind]} ${formatDuration(ms, 2)}`);
  return `${formatDuration(totalMs, 2)}: ${named.join(", ")}`;
}

function callerText(invokedBy: InvokedBy | undefined): string {
  switch (invokedBy?.kind) {
    case "invocation":
      return invokedBy.target === undefined ? invokedBy.id : `${invokedBy.id} (${invokedBy.target})`;
    case "restart":
      return `a restart of ${invokedBy.id}`;
    case "failure":
      return `the failure of ${invokedBy.id}`;
    case "schedule":
      return `schedule ${invokedBy.name}`;
    case "subscription":
      return `subscription ${invokedBy.id} (topic ${invokedBy.topic}, partition ${invokedBy.partition}, offset ${invokedBy.offset})`;
    case "outbox":
      return `outbox row ${invokedBy.row}`;
    case "event":
      return `event ${invokedBy.name} (${invokedBy.eventId})`;
    case "ingress":
    case undefined:
      return "the ingress";
  }
}

/**
 * Returns everything that the invocation is waiting for, or an empty list if the `reason` text already mentions all of it.
 * Older servers send no `reason`.
 */
function listWaits({ reason, waitingFor = [] }: InvocationDetail): readonly CallWaitInfo[] {
  return reason === undefined || waitingFor.length > NAMED_IN_REASON ? waitingFor : [];
}

function waitText(wait: CallWaitInfo, now: number): string {
  const until = relativeTime(wait.until, now);
  const since = relativeTime(wait.since, now);
  return `${wait.detail}, since ${since ?? "its start"}${until === undefined ? "" : `, ends ${until}`}`;
}

function failureCell(
  failure: FailureInfo | undefined,
  detail: InvocationDetail,
  now?: number,
): CliCell | undefined {
  if (failure === undefined) return undefined;
  const { message, errorCode, code, hint, at, relatedEntry = findFailureOrigin(failure, detail) } = failure;
  const when = now === undefined ? undefined : relativeTime(at, now);
  const position = relatedEntry === undefined ? [] : [positionText(relatedEntry, detail)];
  const info = [errorCode ?? String(code), ...position, ...(when === undefined ? [] : [when])];
  const lines = [message, `[${info.join(", ")}]`, ...(hint === undefined ? [] : [hint])];
  return { text: lines.join("\n"), style: "red" };
}

/**
 * Finds the last step or call whose failure caused the invocation to fail. Matches by substring, because handlers often
 * extend the message.
 */
function findFailureOrigin(failure: FailureInfo, detail: InvocationDetail): FailureInfo["relatedEntry"] {
  const { journal, journalEntries } = detail;
  if (failure !== detail.failure || journal.length < journalEntries) return undefined;
  const command = journal.findLast(({ completedBy }) => {
    const message = completedBy === undefined ? undefined : journal[completedBy]?.failure?.message;
    return message !== undefined && message !== "" && failure.message.includes(message);
  });
  if (command?.commandIndex === undefined) return undefined;
  const { commandIndex, index, name = "" } = command;
  return { index: commandIndex, type: "command", name, entryIndex: index };
}

/** Formats a position using the numbers in the journal table's first two columns. Older servers send only the command index. */
function positionText(
  { index, name, entryIndex }: NonNullable<FailureInfo["relatedEntry"]>,
  { journalEntries }: InvocationDetail,
): string {
  const command = `command ${index} ${name ?? ""}`.trimEnd();
  if (entryIndex === undefined) return `in ${command}`;
  return `in entry ${entryIndex}${entryIndex < journalEntries ? "" : " (not recorded)"}: ${command}`;
}

function showJournal(
  { journalKept, journalEntries, status }: InvocationDetail,
  entries: readonly JournalEntryInfo[],
  out: CliOutput,
): void {
  if (!journalKept) {
    out.print();
    out.print(out.paint("dim", "The journal is no longer retained."));
    return;
  }
  out.heading(`Journal (${journalEntries} ${journalEntries === 1 ? "entry" : "entries"})`);
  const visible = entries.flatMap((entry, position) => {
    const row = journalRow(entry, status === "completed", out.now);
    return entry.index > (entries[position - 1]?.index ?? 0) + 1 ? [["", "", "…"], row] : [row];
  });
  out.table(
    [
      { title: "#", align: "right" },
      { title: "COMMAND", align: "right" },
      { title: "TYPE" },
      { title: "DETAIL", shrinks: true },
      { title: "AT" },
      { title: "RESULT", shrinks: true },
    ],
    visible,
  );
}

function journalRow(entry: JournalEntryInfo, hasEnded: boolean, now: number): readonly CliCell[] {
  const { index, commandIndex, type, name, detail, at } = entry;
  const what = detail ?? name ?? "";
  const number = commandIndex === undefined ? "" : String(commandIndex);
  return [String(index), number, type, what, relativeTime(at, now) ?? "", resultCell(entry, hasEnded)];
}

function resultCell(entry: JournalEntryInfo, hasEnded: boolean): CliCell {
  const { failure, value, completed, completedBy, stepFailures, lastStepFailure } = entry;
  if (failure !== undefined) return { text: failure.message, style: "red" };
  if (completed === false) {
    const failures =
      stepFailures === undefined
        ? ""
        : `, failed ${stepFailures} ${stepFailures === 1 ? "time" : "times"}: ${lastStepFailure?.message}`;
    return hasEnded
      ? { text: `no result${failures}`, style: "dim" }
      : { text: `pending${failures}`, style: "yellow" };
  }
  if (value !== undefined) return formatValuePreview(value);
  return completedBy === undefined ? "" : `see ${completedBy}`;
}

/** Prints each step's executions, idempotency key and outcome, so that an operator can reconcile them with external systems. */
function showSteps(
  { id, restartedAs }: InvocationDetail,
  entries: readonly JournalEntryInfo[],
  out: CliOutput,
): void {
  const hasOutcomes = entries.some(({ outcome }) => outcome !== undefined);
  const steps = entries.filter((entry) => (formatExecutionCount(entry) ?? entry.outcome) !== undefined);
  if (steps.length === 0) return;
  out.heading("Steps");
  out.list(steps, [
    ["#", ({ index }) => index, "right"],
    ["STEP", ({ name }) => name, "shrinks"],
    ["EXECUTED", formatExecutionCount],
    ["IDEMPOTENCY KEY", ({ idempotencyKey }) => idempotencyKey],
    ...(hasOutcomes ? [["OUTCOME", formatStepOutcome] as const] : []),
  ]);
  const unknown = entries.find(({ outcome }) => outcome === "unknown");
  if (unknown === undefined || restartedAs !== undefined) return;
  const command = `holdfast invocations record-outcome ${id} ${unknown.commandIndex} OUTCOME`;
  out.print(`\nTo record an unknown outcome as no-effect, done or undone: ${command}`);
}

function showEvents(events: readonly InvocationEventInfo[], out: CliOutput): void {
  if (events.length === 0) return;
  out.heading("Events");
  const visible = events.slice(-EVENTS_SHOWN);
  if (visible.length < events.length)
    out.print(out.paint("dim", `… ${events.length - visible.length} earlier`));
  const rows = visible.map(({ at, kind, detail, count }) => [
    relativeTime(at, out.now) ?? "",
    count === undefined ? kind : `${kind} ×${count}`,
    detail,
  ]);
  out.table([{ title: "AT" }, { title: "EVENT" }, { title: "DETAIL", shrinks: true }], rows);
}
