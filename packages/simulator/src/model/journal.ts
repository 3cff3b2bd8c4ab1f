/**
 * Derives facts from a journal. Nothing is cached, so each function rereads the entries. Rules: a completion id is used once
 * and completed once (message.ts). Signals are counted by name, and awakeables by index.
 */

import {
  CANCEL_SIGNAL_INDEX,
  getCompletionId,
  getCompletionType,
  encodeMessage,
  isNotificationType,
  MessageType,
  type JournalMessage,
  type Result,
} from "@holdfast/protocol";

import type { ModelEntry, ModelInvocation } from "./model-state.ts";

/** The overhead that is counted for each entry in addition to its bytes. */
export const ENTRY_OVERHEAD_BYTES = 16;

export function entryOf(
  message: JournalMessage,
  attempt: number,
  origin: { readonly deployment?: string; readonly cause?: string } = {},
): ModelEntry {
  const bytes = encodeMessage(message).length + ENTRY_OVERHEAD_BYTES;
  return { message, bytes, attempt, deployment: origin.deployment ?? "", cause: origin.cause ?? "" };
}

export function isNotification({ message }: ModelEntry): boolean {
  return isNotificationType(message.type);
}

/** Returns the completion ids that a command claims. A call claims two, the first of which is for the callee's id. */
export function claimedIds(message: JournalMessage): number[] {
  const ids: number[] = [];
  if (isNotificationType(message.type)) return ids;
  if ("invocationIdCompletionId" in message) ids.push(message.invocationIdCompletionId);
  if ("completionId" in message) ids.push(message.completionId);
  return ids;
}

/** Returns true if a completion id has its completion. If `type` is given, the completion must be of that type. */
export function isCompleted(journal: readonly ModelEntry[], completionId: number, type?: number): boolean {
  return journal.some(
    (entry) =>
      isNotification(entry) &&
      getCompletionId(entry.message) === completionId &&
      (type === undefined || entry.message.type === type),
  );
}

/** Returns the commands of an unfinished invocation that have no completion yet, by completion id. */
export function pendingCommands(invocation: ModelInvocation): Map<number, JournalMessage> {
  const open = new Map<number, JournalMessage>();
  if (invocation.status === "completed") return open;
  for (const entry of invocation.journal) {
    for (const id of claimedIds(entry.message)) open.set(id, entry.message);
    const answered = isNotification(entry) ? getCompletionId(entry.message) : undefined;
    if (answered !== undefined) open.delete(answered);
  }
  return open;
}

const EDITABLE: ReadonlySet<number> = new Set([
  MessageType.Run,
  MessageType.Call,
  MessageType.GetPromise,
  MessageType.AttachInvocation,
]);

/**
 * Returns the prefix with the result of its last command replaced by `result`. Returns `undefined` if that command does not
 * return an externally produced value.
 */
export function withResult({ entries, unanswered }: Prefix, result: Result): Prefix | undefined {
  const command = entries.findLast((entry) => !isNotification(entry))?.message;
  const type = command === undefined ? undefined : getCompletionType(command.type);
  if (command === undefined || type === undefined || !EDITABLE.has(command.type)) return undefined;
  const completionId = getCompletionId(command) ?? 0;
  const told = entryOf({ type, completionId, result }, 0, { cause: "admin" });
  const at = entries.findLastIndex(
    ({ message }) => message.type === type && getCompletionId(message) === completionId,
  );
  const isAnswered = !unanswered.has(completionId);
  return {
    entries: isAnswered ? entries.with(at, told) : [...entries, told],
    unanswered: new Map([...unanswered].filter(([id]) => id !== completionId)),
  };
}

/** Returns the id of the invocation that a call created or joined. */
export function calleeOf(journal: readonly ModelEntry[], command: JournalMessage): string | undefined {
  if (command.type !== MessageType.Call) return undefined;
  const at = journal.findIndex(({ message }) => message === command);
  const told = journal
    .slice(at)
    .find(
      (entry) => isNotification(entry) && getCompletionId(entry.message) === command.invocationIdCompletionId,
    )?.message;
  return told !== undefined && "result" in told && told.result.kind === "invocation-id"
    ? told.result.id
    : undefined;
}

/** Returns the type of the completion that a command expects under this id. */
export function completionType(command: JournalMessage, completionId: number) {
  const isCalleeId =
    "invocationIdCompletionId" in command && command.invocationIdCompletionId === completionId;
  return isCalleeId ? MessageType.CallInvocationIdCompletion : getCompletionType(command.type);
}

export function hasSignal(invocation: ModelInvocation, index: number, from = 0): boolean {
  return invocation.journal
    .slice(from)
    .some(({ message }) => message.type === MessageType.Signal && message.index === index);
}

export function signalsNamed(journal: readonly ModelEntry[], name: string): number {
  return journal.filter(({ message }) => message.type === MessageType.Signal && message.signalName === name)
    .length;
}

export function bytesOf(journal: readonly ModelEntry[]): number {
  return journal.reduce((sum, { bytes }) => sum + bytes, 0);
}

/** Returns the deployment that recorded the latest command. */
export function recordedOn({ journal }: ModelInvocation): string {
  return journal.findLast(({ deployment }) => deployment !== "")?.deployment ?? "";
}

export type Prefix = {
  readonly entries: ModelEntry[];
  /** The commands that never received their result, by completion id. */
  readonly unanswered: ReadonlyMap<number, JournalMessage>;
};

/**
 * Returns the entries that a restart keeps: the commands up to index `fromCommand`, their completions wherever they appear,
 * and the signals before the first dropped command. A cancellation is kept only if a kept command came after it. Returns
 * `undefined` if the prefix contains the output or extends past the end of the journal.
 */
export function prefixOf(
  journal: readonly ModelEntry[],
  fromCommand: number,
  goesOn = false,
  keepsSignals = false,
): Prefix | undefined {
  const commands = journal.filter((entry) => !isNotification(entry));
  if (fromCommand === 0 && !goesOn) return { entries: commands.slice(0, 1), unanswered: new Map() };
  const kept = new Set(commands.slice(0, fromCommand + 1));
  if (commands[fromCommand] === undefined) return undefined;
  if ([...kept].some(({ message }) => message.type === MessageType.Output)) return undefined;
  const next = commands[fromCommand + 1];
  const end = next === undefined ? journal.length : journal.indexOf(next);
  const last = journal.indexOf(commands[fromCommand]);
  // A misbehaving handler may reuse a free completion id, so each command is matched with the next completion after it.
  const unanswered = new Map<number, JournalMessage>();
  const entries = journal.filter((entry, index) => {
    if (!isNotification(entry)) {
      if (kept.has(entry)) for (const id of claimedIds(entry.message)) unanswered.set(id, entry.message);
      return kept.has(entry);
    }
    const answered = getCompletionId(entry.message);
    if (answered !== undefined) return unanswered.delete(answered);
    const isCancel = entry.message.type === MessageType.Signal && entry.message.index === CANCEL_SIGNAL_INDEX;
    const isNote = entry.message.type === MessageType.Signal && entry.message.note !== undefined;
    return index < (isCancel ? last : keepsSignals && !isNote ? journal.length : end);
  });
  return { entries, unanswered };
}

/** Returns true if the handler issued a command before it received a cancellation that is already in its journal. */
export function precedesCancelSignal({ cancel, journal }: ModelInvocation, cancelsBefore: number): boolean {
  if (cancel === "none") return false;
  const cancels = journal.filter(
    ({ message }) => message.type === MessageType.Signal && message.index === CANCEL_SIGNAL_INDEX,
  );
  return cancelsBefore < cancels.length;
}
