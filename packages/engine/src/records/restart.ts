/**
 * Restarts a completed invocation as a new one, from the beginning or after a prefix of its journal. The old invocation
 * keeps its outcome. For a workflow, the new invocation becomes the key's run, with the same state and promises. The record
 * specifies which results to omit from the prefix and which keys to keep. The server computes both
 * (`server/src/admin/restart`).
 */
import {
  CANCEL_SIGNAL,
  completionIdOf,
  completionIdsOf,
  completionTypeOf,
  decodeMessage,
  encodeMessage,
  isCommandType,
  messageTypeName,
  MessageType,
  type AttachInvocationCommand,
  type CallCommand,
  type Command,
  type CompletionNotification,
  type GetPromiseCommand,
  type Message,
  type RunCommand,
  type SignalNotification,
} from "@holdfast/protocol";

import { must } from "../assert.ts";
import type { Outcome } from "../effect.ts";
import { isFifthEdition, isFourthEdition, isThirdEdition } from "../limits.ts";
import type { RestartRecord } from "../record.ts";
import type { Invocation, JournalEntry } from "../rows.ts";
import { begin } from "../rules/admission.ts";
import { pin } from "../rules/attempt-start.ts";
import { refuseDeployment } from "../rules/deployments.ts";
import { addEvent, newEvent } from "../rules/events.ts";
import type { Fold } from "../rules/fold.ts";
import { appendEntry } from "../rules/journal.ts";
import { noteSignal } from "../rules/journal.ts";
import { editObject } from "../rules/locks.ts";
import { runOf } from "../rules/promises.ts";
import { notFound } from "../rules/refusals.ts";
import { refuseUnseeded, refuseVersion } from "../rules/restate.ts";
import { newestSchemaStamp } from "../rules/schema-stamp.ts";
import { newInvocation } from "../rules/submit.ts";
import { pickTags } from "../rules/tags.ts";
import type { Tables } from "../tables/tables.ts";
import { canWaitAgain, waitAgain, type Unanswered } from "./restart-waits.ts";

type ResultCommand = RunCommand | CallCommand | GetPromiseCommand | AttachInvocationCommand;

/** The initial journal entries of the new invocation, and the commands among them that have no result yet. */
type Kept = {
  readonly entries: readonly JournalEntry[];
  readonly unanswered: ReadonlyMap<number, Unanswered>;
};

export function restartInvocation(fold: Fold, record: RestartRecord): Outcome {
  const known = fold.tables.invocations.get(record.id);
  const kept = known === undefined ? notFound(record.id) : keptFor(fold.tables, known, record);
  if (known === undefined || "ok" in kept) return kept as Outcome;
  const entries = record.input === undefined ? kept.entries : withInput(fold, known, kept, record.input);
  const row: Invocation = {
    ...newInvocation(fold, {
      id: record.newId,
      target: known.target,
      source: { kind: "restart", id: record.id },
      idempotencyKey: undefined,
      inputHash: record.input === undefined ? known.inputHash : 0,
      inherited: record.carryOver?.inherited,
    }),
    // Keep the old seed if any commands are kept, because they can depend on the handler's random numbers.
    seedId: record.fromCommand === 0 ? (record.carryOver?.inherited.seedId ?? record.newId) : known.seedId,
    restateVersion: record.fromCommand === 0 ? 0 : known.restateVersion,
  };
  const tags = record.input === undefined ? known.extras?.tags : undefined;
  pickTags(fold.tables, row, must(entries[0], "input").body, tags);
  fold.tables.invocations.insert(record.newId, row, true);
  fold.watcher?.created(row);
  if (row.target.kind === "run") editObject(fold.tables, row.target).runId = row.id;
  for (const entry of entries) {
    appendEntry(row, { ...entry, attempt: 0 });
    if (isCommandType(entry.type)) row.commandCount += 1;
    else countSignal(row, entry);
    if (entry.deployment !== "") row.recordedOn = entry.deployment;
  }
  if (record.deployment !== undefined) pin(fold, row, record.deployment);
  row.modifiedAt = fold.at;
  for (const command of kept.unanswered.values()) waitAgain(fold, row, command);
  // Restarting a cancelled delayed send keeps its original start time.
  begin(fold, row, known.attempt === 0 && isFifthEdition(fold.tables.settings) ? known.scheduledAt : 0);
  if (isThirdEdition(fold.tables.settings)) {
    const old = fold.tables.invocations.edit(known.id);
    addEvent(old, newEvent(fold, old, "restarted", record.newId, `Restarted as ${record.newId}`));
  }
  return { ok: true, detail: { id: record.newId } };
}

export function previewRestart(tables: Tables, record: RestartRecord): Outcome {
  const known = tables.invocations.get(record.id);
  const kept = known === undefined ? notFound(record.id) : keptFor(tables, known, record);
  return "ok" in kept ? kept : { ok: true, detail: { id: record.newId } };
}

/** Returns the new invocation's initial journal, or a rejection. */
function keptFor(tables: Tables, known: Readonly<Invocation>, record: RestartRecord): Kept | Outcome {
  const { fromCommand } = record;
  const refusal = refuseRestart(tables, known, record);
  if (refusal !== undefined) return refusal;
  // When restarting from the beginning, keep only the input. Signals that arrived before the first command are dropped,
  // because they may be the reason for the restart. This shortcut does not apply to a restart that reuses the random seed,
  // because such a restart needs those signals and the input's schema validation result.
  if (fromCommand === 0 && record.carryOver?.inherited.seedId === undefined)
    return { entries: tables.journal(known, 1), unanswered: new Map() };
  const copied = copyPrefix(carriedOver(tables.journal(known), record), fromCommand);
  const kept = "ok" in copied || record.result === undefined ? copied : withResult(copied, record);
  if ("ok" in kept) return kept;
  for (const command of kept.unanswered.values()) {
    if (isFourthEdition(tables.settings) && canWaitAgain(tables, command)) continue;
    return {
      ok: false,
      code: "restart-point-invalid",
      message: `Command ${command.index} has no result in the journal: restart from an earlier command`,
    };
  }
  return kept;
}

function refuseRestart(
  tables: Tables,
  known: Readonly<Invocation>,
  record: RestartRecord,
): Outcome | undefined {
  if (known.status !== "completed") {
    return {
      ok: false,
      code:
        known.status === "scheduled" || known.status === "queued"
          ? "invocation-not-started"
          : "invocation-not-completed",
      message: `The invocation ${known.id} is ${known.status}: only completed invocations can be restarted`,
    };
  }
  // The restart would adopt callees that are about to be stopped.
  if (tables.tasks.isPropagating(known.id)) {
    return {
      ok: false,
      code: "invocation-not-completed",
      message: `The callees of ${known.id} are still being cancelled or killed: retry in a few seconds`,
    };
  }
  const replaced = known.target.kind === "run" ? refuseReplacedRun(tables, known) : undefined;
  if (replaced !== undefined) return replaced;
  if (known.journalLength === 0) {
    return {
      ok: false,
      code: "journal-gone",
      message: `The journal of ${known.id} has been removed, so its input is no longer available`,
    };
  }
  if (record.result !== undefined && record.fromCommand === 0)
    return {
      ok: false,
      code: "restart-point-invalid",
      message: "Command 0 is the input, which has no result",
    };
  if (record.fromCommand >= known.commandCount) {
    return {
      ok: false,
      code: "restart-point-invalid",
      message: `Command ${record.fromCommand} does not exist: the journal of ${known.id} has commands 0 to ${known.commandCount - 1}`,
    };
  }
  const restateVersion = record.fromCommand === 0 ? 0 : known.restateVersion;
  const unseeded = refuseUnseeded(known.id, restateVersion);
  if (unseeded !== undefined) return unseeded;
  const { deployment } = record;
  if (deployment !== undefined)
    return refuseDeployment(tables, deployment, { target: known.target, restateVersion });
  // Do not check here that the handler exists. If the newest deployment no longer has the handler, the first attempt fails
  // with an error that says so.
  return refuseVersion(tables, tables.service(known.target.service)?.deployment, restateVersion);
}

/** Only the newest run of a workflow can be restarted, because a key has one run at a time. */
function refuseReplacedRun(tables: Tables, known: Readonly<Invocation>): Outcome | undefined {
  const { service, key } = known.target;
  if (!isFourthEdition(tables.settings))
    return { ok: false, code: "restart-unsupported", message: "A workflow runs once per key" };
  const newest = runOf(tables, known.target);
  if (newest === undefined || newest.id === known.id) return undefined;
  return {
    ok: false,
    code: "restart-unsupported",
    message: `${known.id} was already restarted: the current run of ${service}/${key} is ${newest.id}`,
  };
}

/** Returns the journal without the entries that the record drops, and with restarted callees substituted for the old ones. */
function carriedOver(
  journal: readonly JournalEntry[],
  { carryOver }: RestartRecord,
): readonly JournalEntry[] {
  if (carryOver === undefined) return journal;
  const dropped = new Set(carryOver.dropped);
  const callees = new Map(carryOver.callees);
  return journal
    .filter(({ type }, at) => isCommandType(type) || !dropped.has(at))
    .map((entry) => {
      if (entry.type !== MessageType.CallInvocationIdCompletion) return entry;
      const message = decodeMessage(entry.type, entry.body) as CompletionNotification;
      const id = message.result.kind === "invocation-id" ? callees.get(message.result.id) : undefined;
      if (id === undefined) return entry;
      return { ...entry, body: encodeMessage({ ...message, result: { kind: "invocation-id", id } }) };
    });
}

/**
 * Copies the journal entries up to and including the command `lastCommand`, plus the later completions of the copied
 * commands, in order. A cancellation is kept only if a kept command follows it, because the handler may have issued that
 * command in response. A cancellation after the last kept command is dropped, so that the restart is not cancelled too.
 */
function copyPrefix(journal: readonly JournalEntry[], lastCommand: number): Kept | Outcome {
  const kept: JournalEntry[] = [];
  const unanswered = new Map<number, Unanswered>();
  let commandIndex = -1;
  for (const entry of journal) {
    if (isCommandType(entry.type)) {
      commandIndex += 1;
      if (commandIndex > lastCommand) continue;
      if (entry.type === MessageType.Output) {
        return {
          ok: false,
          code: "restart-point-invalid",
          message: `Command ${commandIndex} is the invocation's output`,
        };
      }
      const command = decodeMessage(entry.type, entry.body) as Command;
      for (const completionId of completionIdsOf(command))
        unanswered.set(completionId, { index: commandIndex, completionId, command, callee: undefined });
      kept.push(entry);
      continue;
    }
    const message = decodeMessage(entry.type, entry.body);
    if (message.type === MessageType.Signal) {
      if (commandIndex < lastCommand || (commandIndex === lastCommand && message.index !== CANCEL_SIGNAL))
        kept.push(entry);
      continue;
    }
    const completionId = must(completionIdOf(message), "completion id");
    const answered = unanswered.get(completionId);
    if (answered === undefined) continue;
    unanswered.delete(completionId);
    kept.push(entry);
    noteCallee(unanswered, answered, message);
  }
  return { entries: kept, unanswered };
}

/** Replaces the input entry, and drops the schema note for the old input. */
function withInput(
  fold: Fold,
  { target }: Readonly<Invocation>,
  { entries }: Kept,
  body: Uint8Array,
): readonly JournalEntry[] {
  const [input, ...rest] = entries;
  const isNote = (entry: JournalEntry): boolean =>
    entry.type === MessageType.Signal &&
    (decodeMessage(entry.type, entry.body) as SignalNotification).note?.subject === "input";
  const cause = newestSchemaStamp(fold.tables, target);
  return [{ ...must(input, "input"), body, cause }, ...rest.filter((entry) => !isNote(entry))];
}

/**
 * Replaces the result of the last kept command. The new result takes the old one's position, or is appended if there was
 * none.
 */
function withResult(kept: Kept, { fromCommand, result }: RestartRecord): Kept | Outcome {
  const commands = kept.entries.filter(({ type }) => isCommandType(type));
  const entry = must(commands[fromCommand], "last command");
  const command = decodeMessage(entry.type, entry.body) as Command;
  if (result === undefined || !hasFreeResult(command)) {
    return {
      ok: false,
      code: "restart-point-invalid",
      message: `Command ${fromCommand} is ${messageTypeName(command.type)}: only the result of a step, a call, an attach or a promise can be edited`,
    };
  }
  const { completionId } = command;
  const type = must(completionTypeOf(command.type), "completion type");
  const body = encodeMessage({ type, completionId, result });
  const isAnswer = (each: JournalEntry): boolean =>
    each.type === type && completionIdOf(decodeMessage(type, each.body)) === completionId;
  const at = kept.unanswered.has(completionId) ? -1 : kept.entries.findLastIndex(isAnswer);
  const old = kept.entries[at] ?? { ...entry, type, deployment: "" };
  const edited: JournalEntry = { ...old, body, cause: "admin" };
  const unanswered = new Map(kept.unanswered);
  unanswered.delete(completionId);
  return { entries: at < 0 ? [...kept.entries, edited] : kept.entries.with(at, edited), unanswered };
}

/** Returns true for commands whose result is an arbitrary value, as opposed to one that the engine determines. */
function hasFreeResult(command: Command): command is ResultCommand {
  return [MessageType.Run, MessageType.Call, MessageType.GetPromise, MessageType.AttachInvocation].some(
    (type) => type === command.type,
  );
}

/** Records the callee's id for a call that has no result yet. A call receives the callee's id before the result. */
function noteCallee(unanswered: Map<number, Unanswered>, answered: Unanswered, message: Message): void {
  const { command } = answered;
  if (command.type !== MessageType.Call || !("result" in message)) return;
  const call = unanswered.get(command.completionId);
  if (call?.command === command && message.result.kind === "invocation-id")
    unanswered.set(command.completionId, { ...call, callee: message.result.id });
}

/** Counts a kept signal as if it had been sent to the new invocation. */
function countSignal(row: Invocation, entry: JournalEntry): void {
  const message = decodeMessage(entry.type, entry.body);
  if (message.type === MessageType.Signal) noteSignal(row, message);
}
