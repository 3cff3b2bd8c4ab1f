/**
 * Computes the journal with which a restarted invocation starts. The state machine does this for a small restart, and the
 * server does it for a restart that proceeds in slices. The result must not change between releases.
 */
import {
  CANCEL_SIGNAL_INDEX,
  getCompletionId,
  getCompletionIds,
  getCompletionType,
  decodeMessage,
  encodeMessage,
  isCommandType,
  messageTypeName,
  MessageType,
  omittedResultIds,
  suppliedResult,
  type AttachInvocationCommand,
  type CallCommand,
  type Command,
  type CompletionNotification,
  type GetPromiseCommand,
  type ProtocolMessage,
  type RunCommand,
  type SignalNotification,
} from "@holdfast/protocol";

import { must } from "../assert.ts";
import type { ApplyOutcome } from "../effect.ts";
import type { RestartRecord } from "../log-record.ts";
import type { JournalEntry } from "../rows.ts";
import type { PausableWork } from "../rules/core/pausable-work.ts";
import { rejectRecord } from "../rules/core/rejections.ts";
import type { RestartPendingCommand } from "./restart-pending-commands.ts";

type ResultCommand = RunCommand | CallCommand | GetPromiseCommand | AttachInvocationCommand;

/** `entry` is the command's entry or, for a call, the entry with the callee's ID. */
type KeptWait = RestartPendingCommand & { readonly entry: JournalEntry };

/** The initial journal entries of the new invocation, and the commands among them that have no result yet. */
export type RestartJournal = {
  readonly entries: readonly JournalEntry[];
  readonly unanswered: ReadonlyMap<number, KeptWait>;
};

/**
 * A restart from the beginning keeps only the input. Signals that arrived before the first command are dropped, because they
 * may be the reason for the restart. A restart that reuses the random seed needs those signals and the input's schema
 * validation result.
 */
export function isRestartFromBeginning({ fromCommand, carryOver }: RestartRecord): boolean {
  return fromCommand === 0 && carryOver?.inherited.seedId === undefined;
}

/** Returns the entries to keep, or a rejection. The first entry is the original input, even if the record replaces it. */
export function* buildRestartJournal(
  journal: readonly JournalEntry[],
  record: RestartRecord,
): PausableWork<RestartJournal | ApplyOutcome> {
  const copied = yield* copyPrefix(yield* carriedOver(journal, record), record);
  return "ok" in copied || record.result === undefined ? copied : withResult(copied, record);
}

/** Returns the journal without the entries that the record drops, and with restarted callees substituted for the old ones. */
function* carriedOver(
  journal: readonly JournalEntry[],
  { carryOver, input }: RestartRecord,
): PausableWork<readonly JournalEntry[]> {
  const dropped = new Set(carryOver?.dropped);
  const callees = new Map(carryOver?.callees);
  const entries: JournalEntry[] = [];
  for (const [at, entry] of journal.entries()) {
    yield 1;
    if (dropped.has(at) && !isCommandType(entry.type)) continue;
    if (input === undefined || !isInputNote(entry)) entries.push(replaceCalleeIds(entry, callees));
  }
  return entries;
}

/** If the entry holds the ID of a callee that `callees` replaces, returns an entry with the new ID. */
export function replaceCalleeIds(entry: JournalEntry, callees: ReadonlyMap<string, string>): JournalEntry {
  if (entry.type !== MessageType.CallInvocationIdCompletion || callees.size === 0) return entry;
  const message = decodeMessage(entry.type, entry.body) as CompletionNotification;
  const id = message.result.kind === "invocation-id" ? callees.get(message.result.id) : undefined;
  if (id === undefined) return entry;
  return { ...entry, body: encodeMessage({ ...message, result: { kind: "invocation-id", id } }) };
}

function isInputNote({ type, body }: JournalEntry): boolean {
  return (
    type === MessageType.Signal && (decodeMessage(type, body) as SignalNotification).note?.subject === "input"
  );
}

/**
 * Copies the journal entries up to and including the command `lastCommand`, plus the later completions of the copied
 * commands, in order. A cancellation is kept only if a kept command follows it, because the handler may have issued that
 * command in response. A cancellation after the last kept command is dropped, so that the restart is not cancelled too.
 */
function* copyPrefix(
  journal: readonly JournalEntry[],
  { fromCommand: lastCommand, carryOver }: RestartRecord,
): PausableWork<RestartJournal | ApplyOutcome> {
  const kept: JournalEntry[] = [];
  const unanswered = new Map<number, KeptWait>();
  let commandIndex = -1;
  for (const entry of journal) {
    yield 1;
    if (isCommandType(entry.type)) {
      commandIndex += 1;
      if (commandIndex > lastCommand) continue;
      if (entry.type === MessageType.Output) {
        return rejectRecord("restart-point-invalid", `Command ${commandIndex} is the invocation's output`);
      }
      const command = decodeMessage(entry.type, entry.body) as Command;
      for (const completionId of getCompletionIds(command))
        unanswered.set(completionId, {
          index: commandIndex,
          completionId,
          command,
          callee: undefined,
          entry,
        });
      kept.push(entry);
      continue;
    }
    const message = decodeMessage(entry.type, entry.body);
    if (message.type === MessageType.Signal) {
      const isInTime =
        commandIndex === lastCommand || (carryOver?.keepsSignals === true && message.note === undefined);
      const supplied = suppliedResult(message)?.completionId;
      const completesKept = supplied !== undefined && omittedResultIds(kept).includes(supplied);
      if (commandIndex < lastCommand || completesKept || (isInTime && message.index !== CANCEL_SIGNAL_INDEX))
        kept.push(entry);
      continue;
    }
    const completionId = must(getCompletionId(message), "completion id");
    const answered = unanswered.get(completionId);
    if (answered === undefined) continue;
    unanswered.delete(completionId);
    kept.push(entry);
    recordCallee(unanswered, answered, message, entry);
  }
  return { entries: kept, unanswered };
}

/**
 * Replaces the result of the last kept command. The new result takes the old one's position, or is appended if there was
 * none.
 */
function withResult(
  kept: RestartJournal,
  { fromCommand, result }: RestartRecord,
): RestartJournal | ApplyOutcome {
  const commands = kept.entries.filter(({ type }) => isCommandType(type));
  const entry = must(commands[fromCommand], "last command");
  const command = decodeMessage(entry.type, entry.body) as Command;
  if (result === undefined || !hasFreeResult(command)) {
    return rejectRecord(
      "restart-point-invalid",
      `Command ${fromCommand} is ${messageTypeName(command.type)}: only the result of a step, a call, an attach or a promise can be edited`,
    );
  }
  const { completionId } = command;
  const type = must(getCompletionType(command.type), "completion type");
  const body = encodeMessage({ type, completionId, result });
  const isAnswer = (each: JournalEntry): boolean =>
    each.type === type && getCompletionId(decodeMessage(type, each.body)) === completionId;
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
function recordCallee(
  unanswered: Map<number, KeptWait>,
  answered: RestartPendingCommand,
  message: ProtocolMessage,
  entry: JournalEntry,
): void {
  const { command } = answered;
  if (command.type !== MessageType.Call || !("result" in message)) return;
  const call = unanswered.get(command.completionId);
  if (call?.command === command && message.result.kind === "invocation-id")
    unanswered.set(command.completionId, { ...call, callee: message.result.id, entry });
}
