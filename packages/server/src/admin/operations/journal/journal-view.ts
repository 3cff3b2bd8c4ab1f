/** Converts a journal for display: decodes every entry, and links every command to its completion. */

import {
  failureCountFromCause,
  inheritedStepKeys,
  type Invocation,
  type JournalEntry,
} from "@holdfast/engine";
import {
  StepKeyGenerator,
  type JournalEntryInfo,
  type RunCommand,
  CANCEL_SIGNAL_INDEX,
  type Command,
  formatAwakeableId,
  getCompletionIds,
  type AttachTarget,
  isCommandType,
  MessageType,
  messageTypeName,
  type Notification,
  type NotificationResult,
  parseVersionMarkerName,
  type SchemaNote,
  LATE_RESULT_NOTE_PREFIX,
  OMITTED_RESULT_NOTE_PREFIX,
  STEP_REPETITION_NOTE_SUBJECT,
  STEP_START_NOTE_PREFIX,
  UNDO_DISCARD_NOTE_PREFIX,
  tryDecodeJournalEntry,
  REJECTED_DISCARD_NOTE_PREFIX,
  POINT_OF_NO_RETURN_NOTE_PREFIX,
} from "@holdfast/protocol";

import { toIso, truncateForList } from "../../../base/index.ts";
import { failureInfo } from "../../../runtime/index.ts";
import { previewValue } from "../values/value-preview.ts";
import { describeExtensionCommand, extensionResultView } from "./extension-command-view.ts";
import { formatCalleeTarget } from "./journal-step.ts";
import { executionsOf, type PositionedEntry } from "./step-executions.ts";

export type Mutable<T> = { -readonly [K in keyof T]: T[K] };
type Entry = Mutable<JournalEntryInfo>;
type EntryFields = Pick<
  Entry,
  "name" | "detail" | "value" | "failure" | "invocationId" | "completionId" | "isStepStart"
>;

type Completion = Extract<Notification, { readonly completionId: number }>;

type Step = {
  readonly command: RunCommand;
  readonly issued: PositionedEntry;
  readonly after: PositionedEntry | undefined;
  result: PositionedEntry | undefined;
};

/** A view of consecutive entries. Their completions, and the commands that they complete, may be anywhere in the journal. */
export class JournalPageBuilder {
  readonly #row: Readonly<Invocation>;
  readonly #views: Entry[] = [];
  /** Commands, keyed by the ids of their missing completions. */
  readonly #waiting = new Map<number, Entry>();
  /** Completions whose commands precede the first entry. */
  readonly #orphans = new Map<number, Entry>();
  readonly #steps = new Map<Entry, Step>();
  readonly #keys: StepKeyGenerator | undefined;
  /** `#lastResult` is the latest step result in this view. `#resultBefore` is the latest step result that precedes the view. */
  #lastResult: PositionedEntry | undefined;
  #resultBefore: PositionedEntry | undefined;
  #commandsBefore = 0;

  constructor(row: Readonly<Invocation>) {
    this.#row = row;
    this.#keys = stepKeysOf(row);
  }

  /** True if a later entry may complete one of the commands. */
  get lacksCompletions(): boolean {
    return this.#waiting.size > 0;
  }

  /** Call in journal order. */
  add(entry: JournalEntry, index: number): JournalEntryInfo {
    const view: Entry = {
      index,
      kind: isCommandType(entry.type) ? "command" : "notification",
      type: messageTypeName(entry.type),
      at: toIso(entry.at),
      attempt: entry.attempt,
      ...(entry.deployment === "" ? {} : { deployment: entry.deployment }),
      ...(entry.cause === "" || isCommandType(entry.type) ? {} : { cause: causeOf(entry) }),
    };
    this.#views.push(view);
    const message = tryDecodeJournalEntry(entry);
    if (message === undefined) view.detail = `${entry.body.length} bytes that cannot be decoded`;
    else if (message.type === MessageType.Signal) formatSignal(this.#row, view, message);
    else if (view.kind === "command") this.#formatCommand(view, message as Command);
    else this.#formatCompletion(view, message as Completion, entry);
    if (message?.type === MessageType.Run) {
      const issued = { entry, index };
      this.#steps.set(view, { command: message, issued, after: this.#lastResult, result: undefined });
    }
    if (entry.type === MessageType.RunCompletion) this.#lastResult = { entry, index };
    if (view.name !== undefined) view.name = truncateForList(view.name);
    if (view.detail !== undefined) view.detail = truncateForList(view.detail);
    if (view.invocationId !== undefined) view.invocationId = truncateForList(view.invocationId);
    return view;
  }

  /** Call for every entry before the first one, in reverse order, after all calls to `add`. */
  visitEarlier(entry: JournalEntry, index: number): void {
    if (entry.type === MessageType.RunCompletion) this.#resultBefore ??= { entry, index };
    if (!isCommandType(entry.type)) return;
    this.#commandsBefore += 1;
    // Count earlier steps by name, because an idempotency key kept by a restart is assigned to the n-th step with a given
    // name.
    const countsNames = entry.type === MessageType.Run && this.#row.inherited !== undefined;
    if (this.#orphans.size === 0 && !countsNames) return;
    const command = tryDecodeJournalEntry(entry) as Command | undefined;
    if (command === undefined) return;
    if (countsNames) this.#keys?.next(command.name ?? "", 0);
    for (const id of getCompletionIds(command)) {
      const completion = this.#orphans.get(id);
      if (completion === undefined) continue;
      if (command.type !== MessageType.ReadList && command.type !== MessageType.RequestEvent)
        completion.detail = completes(index, command.name ?? describe(command).name);
      this.#orphans.delete(id);
    }
  }

  /** Call for the entries after the last one, while `lacksCompletions` is true. */
  visitLater(entry: JournalEntry, index: number): void {
    const message = isCommandType(entry.type) ? undefined : tryDecodeJournalEntry(entry);
    if (message !== undefined && "completionId" in message)
      this.#complete(message as Completion, { entry, index });
  }

  /** Call once, at the end. */
  entries(): readonly JournalEntryInfo[] {
    let commandIndex = this.#commandsBefore;
    for (const view of this.#views) if (view.kind === "command") view.commandIndex = commandIndex++;
    for (const [view, step] of this.#steps) {
      const { command, after = this.#resultBefore } = step;
      const key = this.#keys?.next(command.name ?? "", command.completionId);
      if (key !== undefined) view.idempotencyKey = key;
      Object.assign(view, executionsOf(this.#row, { ...step, after, commandIndex: view.commandIndex ?? 0 }));
    }
    return this.#views;
  }

  #formatCommand(view: Entry, message: Command): void {
    Object.assign(view, describe(message));
    if (message.name !== undefined) view.name = message.name;
    const isCompensation = message.undoes !== undefined && message.type !== MessageType.Run;
    const purpose = isCompensation ? "compensating call" : message.isCleanup && "cleanup";
    if (purpose !== undefined)
      view.detail = view.detail === undefined ? purpose : `${view.detail} (${purpose})`;
    if (message.callSite !== undefined) view.callSite = truncateForList(message.callSite);
    if (message.inputHash !== undefined) view.inputHash = message.inputHash;
    for (const id of getCompletionIds(message)) this.#waiting.set(id, view);
    if (!("completionId" in message)) return;
    view.completionId = message.completionId;
    view.completed = false;
    const open = this.#row.open.get(message.completionId);
    if (open === undefined || open.failures === 0) return;
    view.stepFailures = open.failures;
    view.lastStepFailure = failureInfo({ code: 500, message: open.lastFailure });
  }

  #formatCompletion(view: Entry, message: Completion, entry: JournalEntry): void {
    const extension = extensionResultView(message);
    Object.assign(view, extension ?? formatResult(message.result));
    view.completionId = message.completionId;
    const command = this.#complete(message, { entry, index: view.index });
    if (command === undefined) this.#orphans.set(message.completionId, view);
    else view.detail = extension?.detail ?? completes(command.index, command.name);
  }

  /** Marks the matching command as completed and returns it, if it is one of these entries. */
  #complete({ completionId, result }: Completion, positioned: PositionedEntry): Entry | undefined {
    const command = this.#waiting.get(completionId);
    if (command === undefined) return undefined;
    this.#waiting.delete(completionId);
    if (result.kind === "invocation-id") command.invocationId = result.id;
    else {
      command.completed = true;
      command.completedBy = positioned.index;
      command.completedAt = toIso(positioned.entry.at);
      const step = this.#steps.get(command);
      if (step !== undefined) step.result = positioned;
    }
    return command;
  }
}

function causeOf({ cause }: JournalEntry): string {
  return failureCountFromCause(cause) === undefined ? cause : "handler";
}

function completes(index: number, name: string | undefined): string {
  return `completes entry ${index}${name === undefined ? "" : ` (${truncateForList(name)})`}`;
}

function formatSignal(
  row: Readonly<Invocation>,
  view: Entry,
  signal: Extract<Notification, { readonly type: typeof MessageType.Signal }>,
): void {
  Object.assign(view, formatResult(signal.result));
  if (signal.signalName !== undefined) view.name = signal.signalName;
  else if (signal.index === CANCEL_SIGNAL_INDEX) view.name = "cancel";
  else if (signal.note !== undefined) Object.assign(view, formatNote(signal.note));
  else if (signal.index !== undefined) view.detail = `awakeable ${formatAwakeableId(row.id, signal.index)}`;
}

function formatNote(note: SchemaNote): EntryFields {
  if (note.subject.startsWith(STEP_START_NOTE_PREFIX)) return { name: "step started", isStepStart: true };
  if (note.subject.startsWith(LATE_RESULT_NOTE_PREFIX))
    return { name: "late result", detail: `from the aborted step with the key ${note.schema}` };
  if (note.subject.startsWith(OMITTED_RESULT_NOTE_PREFIX))
    return { name: "omitted result", detail: note.schema };
  if (note.subject === STEP_REPETITION_NOTE_SUBJECT)
    return { name: "omitted result", detail: "resuming repeats the step" };
  if (note.subject.startsWith(UNDO_DISCARD_NOTE_PREFIX))
    return { name: "undos discarded", detail: "the earlier steps and calls are not undone" };
  if (note.subject.startsWith(REJECTED_DISCARD_NOTE_PREFIX))
    return { name: "undos kept", detail: "the cancellation preceded the point of no return" };
  if (note.subject.startsWith(POINT_OF_NO_RETURN_NOTE_PREFIX))
    return { name: "point of no return", detail: "a cancellation does not interrupt the protected work" };
  const name = parseVersionMarkerName(note);
  if (name === undefined) return { name: "schema", detail: note.subject };
  const state = note.schema === "known" ? "in the code, not reached yet" : note.schema;
  return { name: "since", detail: `${JSON.stringify(name)} is ${state}` };
}

function describe(message: Command): EntryFields {
  switch (message.type) {
    case MessageType.Input:
      return { value: previewValue(message.value) };
    case MessageType.Output:
      return formatResult(message.result);
    case MessageType.Run:
      return {};
    case MessageType.Sleep:
      return { detail: `until ${toIso(message.wakeUpAt)}` };
    case MessageType.Call: {
      const name = formatCalleeTarget(message);
      return { name, detail: `call ${name}`, value: previewValue(message.parameter) };
    }
    case MessageType.OneWayCall: {
      const name = formatCalleeTarget(message);
      const when = message.invokeAt === 0 ? "" : ` at ${toIso(message.invokeAt)}`;
      return { name, detail: `send ${name}${when}`, value: previewValue(message.parameter) };
    }
    case MessageType.SetState:
      return { name: message.key, detail: `set "${message.key}"`, value: previewValue(message.value) };
    case MessageType.GetEagerState:
      return {
        name: message.key,
        detail: `get "${message.key}"`,
        ...(message.value && { value: previewValue(message.value) }),
      };
    case MessageType.GetLazyState:
      return { name: message.key, detail: `get "${message.key}"` };
    case MessageType.ClearState:
      return { name: message.key, detail: `clear "${message.key}"` };
    case MessageType.ClearAllState:
      return { detail: "clear all state" };
    case MessageType.GetLazyStateKeys:
      return { detail: "list state keys" };
    case MessageType.GetEagerStateKeys:
      return { detail: `list state keys: ${message.keys.join(", ")}` };
    case MessageType.WriteStream:
    case MessageType.AppendList:
    case MessageType.ReadList:
    case MessageType.EmitEvent:
    case MessageType.RequestEvent:
    case MessageType.CancelCalls:
    case MessageType.EndCalls:
      return describeExtensionCommand(message);
    default:
      return describeCoordination(message);
  }
}

type CoordinationCommand = Extract<
  Command,
  {
    readonly type:
      | typeof MessageType.GetPromise
      | typeof MessageType.PeekPromise
      | typeof MessageType.CompletePromise
      | typeof MessageType.SendSignal
      | typeof MessageType.AttachInvocation
      | typeof MessageType.GetInvocationOutput
      | typeof MessageType.CompleteAwakeable
      | typeof MessageType.Reschedule;
  }
>;

/** Describes commands that involve other invocations. */
function describeCoordination(message: CoordinationCommand): EntryFields {
  switch (message.type) {
    case MessageType.GetPromise:
      return { name: message.key, detail: `await promise "${message.key}"` };
    case MessageType.PeekPromise:
      return { name: message.key, detail: `peek promise "${message.key}"` };
    case MessageType.CompletePromise:
      return {
        name: message.key,
        detail: `${message.result.kind === "failure" ? "reject" : "resolve"} promise "${message.key}"`,
        ...formatResult(message.result),
      };
    case MessageType.SendSignal: {
      const { target, index, signalName, result } = message;
      const what =
        signalName === undefined
          ? index === CANCEL_SIGNAL_INDEX
            ? "cancel"
            : `signal ${index}`
          : `signal "${signalName}"`;
      return { detail: `send ${what} to ${target}`, invocationId: target, ...formatResult(result) };
    }
    case MessageType.AttachInvocation:
      return { detail: `attach to ${addressText(message.target)}` };
    case MessageType.GetInvocationOutput:
      return { detail: `get the output of ${addressText(message.target)}` };
    case MessageType.CompleteAwakeable:
      return { detail: `complete awakeable ${message.awakeableId}`, ...formatResult(message.result) };
    case MessageType.Reschedule:
      return {
        detail: `reschedule ${message.target} to ${message.invokeAt === 0 ? "now" : toIso(message.invokeAt)}`,
        invocationId: message.target,
      };
  }
}

function formatResult(result: NotificationResult): EntryFields {
  switch (result.kind) {
    case "value":
      return { value: previewValue(result.value) };
    case "failure":
      return { failure: failureInfo(result.failure) };
    case "invocation-id":
      return { invocationId: result.id };
    case "state-keys":
      return { detail: result.keys.join(", ") };
    case "void":
      return {};
  }
}

function addressText(target: AttachTarget): string {
  switch (target.kind) {
    case "invocation":
      return target.id;
    case "workflow":
      return `${target.service}/${target.key}`;
    case "idempotent":
      return `${formatCalleeTarget(target)} with idempotency key "${target.idempotencyKey}"`;
  }
}

/** Returns undefined for Restate's SDKs, whose steps have no keys. */
function stepKeysOf(row: Readonly<Invocation>): StepKeyGenerator | undefined {
  if (row.restateVersion > 0) return undefined;
  return new StepKeyGenerator(row.id, inheritedStepKeys(row) ?? { bases: [], steps: [] });
}
