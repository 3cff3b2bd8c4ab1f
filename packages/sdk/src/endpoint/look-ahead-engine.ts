/**
 * Simulates the engine during a look-ahead. It fires timers on a simulated clock, and completes the commands whose results
 * are known from stored data. It never invents the value of a step, signal, event, awakeable, promise or call. The only
 * placeholder is the id of a new callee.
 */
import {
  type Command,
  type CompletionNotification,
  type CompletionType,
  encodeListReadResult,
  type EngineMessage,
  type LookAheadEventWait,
  type EventWaitQuery,
  eventWaitQueryKey,
  formatInvocationId,
  isNotificationType,
  type ListTail,
  type LookAheadRequest,
  MessageType,
  type NotificationResult,
  RAW_INVOCATION_ID_BYTES,
  type ReadListCommand,
  type WaitForEventCommand,
  type Result,
  toEventWaitQuery,
} from "@holdfast/protocol";

// The lists of a key during a look-ahead: the stored items, and the changes that the handler makes to them.

/** `items` are the newest items. The first `omitted` items were not sent with the replay check. */
type SimulatedList = { readonly omitted: number; readonly items: Uint8Array[] };

class SimulatedLists {
  readonly #lists = new Map<string, SimulatedList>();

  constructor(stored: readonly ListTail[]) {
    for (const { name, length, items } of stored)
      this.#lists.set(name, { omitted: length - items.length, items: [...items] });
  }

  append(name: string, items: readonly Uint8Array[]): void {
    const list = this.#lists.get(name) ?? { omitted: 0, items: [] };
    this.#lists.set(name, list);
    for (const item of items) list.items.push(item);
  }

  /** Removes all lists if no name is given. */
  clear(name?: string): void {
    if (name === undefined) this.#lists.clear();
    else this.#lists.delete(name);
  }

  /** Returns the encoded range, or undefined if it includes an omitted item. */
  read(command: ReadListCommand): Uint8Array | undefined {
    const { omitted = 0, items: known = [] } = this.#lists.get(command.key) ?? {};
    const length = omitted + known.length;
    const from = command.isFromEnd ? Math.max(0, length - command.from) : Math.min(command.from, length);
    const to = Math.min(from + command.limit, length);
    if (from < to && from < omitted) return undefined;
    const items = from < to ? known.slice(from - omitted, to - omitted) : [];
    return encodeListReadResult({ list: 0, length, from, to, cachedTo: 0, cachedHash: 0, items, hash: 0 });
  }
}

/**
 * The maximum numbers of completions and fired timers in one look-ahead. The limits are needed because a look-ahead runs in
 * a production process and does not yield to I/O.
 */
const COMPLETIONS_MAX = 1_000;
const TIMERS_MAX = 100;
const VOID = { kind: "void" } as const;
const ALREADY_SETTLED = { kind: "failure", failure: { code: 409, message: "already settled" } } as const;

export class LookAheadEngine {
  /** The simulated time, in milliseconds since the Unix epoch. */
  now: number;
  /** True if the code has read state, a list or a promise that was not sent with the replay check. */
  lacksData = false;
  /** See `LookAheadResult` for these two fields. */
  hasReadRetained = false;
  readonly eventQueries: EventWaitQuery[] = [];
  /** The recorded commands that have no result yet, by completion id. */
  readonly recordedOpen: Map<number, Command> = new Map();
  /** The due times of pending timers, by completion id. */
  readonly #timers = new Map<number, number>();
  readonly #promises: Map<string, Result> | undefined;
  /** The names of the unsettled promises that the handler is waiting for, by completion id. */
  readonly #promiseWaits = new Map<number, string>();
  readonly #ready: CompletionNotification[] = [];
  /** Both are undefined if the server is too old to send them. The look-ahead then ends at the read. */
  readonly #events: Map<string, LookAheadEventWait> | undefined;
  readonly #lists: SimulatedLists | undefined;
  readonly #isEnabled: boolean;
  #completions = 0;
  #timersFired = 0;

  /** Without `lookAhead` the engine completes nothing. */
  constructor(lookAhead: LookAheadRequest | undefined, journal: readonly EngineMessage[], now: () => number) {
    this.now = lookAhead?.now ?? now();
    this.#isEnabled = lookAhead !== undefined;
    this.#promises = lookAhead?.promises && new Map(lookAhead.promises);
    this.#events =
      lookAhead?.events && new Map(lookAhead.events.map((each) => [eventWaitQueryKey(each), each]));
    this.#lists = lookAhead?.lists && new SimulatedLists(lookAhead.lists);
    for (const message of journal) {
      if (!("completionId" in message)) continue;
      if (isNotificationType(message.type)) this.recordedOpen.delete(message.completionId);
      else this.recordedOpen.set(message.completionId, message as Command);
    }
    for (const [id, command] of this.recordedOpen) {
      if (command.type === MessageType.Sleep) this.#timers.set(id, command.wakeUpAt);
      else if (command.type === MessageType.GetPromise) this.#promiseWaits.set(id, command.key);
    }
  }

  /** Call for each command that is not in the journal. */
  accept(command: Command): void {
    switch (command.type) {
      case MessageType.Sleep:
        this.#timers.set(command.completionId, command.wakeUpAt);
        break;
      case MessageType.Call:
      case MessageType.OneWayCall:
        this.complete(MessageType.CallInvocationIdCompletion, command.invocationIdCompletionId, {
          kind: "invocation-id",
          id: placeholderId(command.invocationIdCompletionId),
        });
        break;
      case MessageType.GetPromise:
      case MessageType.PeekPromise:
      case MessageType.CompletePromise:
        if (this.#promises === undefined) this.lacksData = this.#isEnabled;
        else this.#acceptPromise(command, this.#promises);
        break;
      case MessageType.GetLazyState:
      case MessageType.GetLazyStateKeys:
        // The SDK reads state lazily only if the Start message lacks the value.
        this.lacksData = this.#isEnabled;
        break;
      case MessageType.RequestEvent:
        this.#requestEvent(command);
        break;
      case MessageType.ReadList:
        this.#readList(command);
        break;
      case MessageType.AppendList:
        this.#lists?.append(command.key, command.items);
        break;
      case MessageType.ClearState:
        this.#lists?.clear(command.key);
        break;
      case MessageType.ClearAllState:
        this.#lists?.clear();
        break;
      default:
    }
  }

  #requestEvent(command: WaitForEventCommand): void {
    if (this.#events === undefined) return;
    const lookup = this.#events.get(eventWaitQueryKey(command));
    if (lookup === undefined) this.eventQueries.push(toEventWaitQuery(command));
    else this.#completeRead(MessageType.RequestEventCompletion, command.completionId, lookup.received);
  }

  #readList(command: ReadListCommand): void {
    if (this.#lists === undefined || this.isExhausted) return;
    const range = this.#lists.read(command);
    this.lacksData ||= range === undefined;
    this.#completeRead(MessageType.ReadListCompletion, command.completionId, range);
  }

  #completeRead(type: CompletionType, completionId: number, value: Uint8Array | undefined): void {
    if (value === undefined) return;
    this.hasReadRetained = true;
    this.complete(type, completionId, { kind: "value", value });
  }

  #acceptPromise(
    command: Extract<Command, { key: string; completionId: number }>,
    promises: Map<string, Result>,
  ): void {
    const { key, completionId } = command;
    const settled = promises.get(key);
    if (command.type === MessageType.PeekPromise)
      this.complete(MessageType.PeekPromiseCompletion, completionId, settled ?? VOID);
    else if (command.type === MessageType.CompletePromise) {
      promises.set(key, settled ?? command.result);
      this.complete(MessageType.CompletePromiseCompletion, completionId, settled ? ALREADY_SETTLED : VOID);
    } else this.#promiseWaits.set(completionId, key);
    const result = promises.get(key);
    if (result === undefined) return;
    for (const [id, name] of this.#promiseWaits) {
      if (name !== key) continue;
      this.#promiseWaits.delete(id);
      this.complete(MessageType.GetPromiseCompletion, id, result);
    }
  }

  /** Queues a completion that the real engine would send immediately. */
  complete(type: CompletionType, completionId: number, result: NotificationResult): void {
    if (this.#isEnabled && (this.#completions += 1) <= COMPLETIONS_MAX)
      this.#ready.push({ type, completionId, result });
  }

  /** True if the engine will not complete any more commands. */
  get isExhausted(): boolean {
    return !this.#isEnabled || this.#completions >= COMPLETIONS_MAX;
  }

  /** True if the look-ahead has reached one of its limits. */
  get isAtLimit(): boolean {
    return this.#completions >= COMPLETIONS_MAX || this.#timersFired >= TIMERS_MAX;
  }

  /** Removes and returns the immediate completions. */
  takeReady(): readonly CompletionNotification[] {
    return this.#ready.splice(0);
  }

  /** Advances the clock to the earliest timer, and returns the completion of that timer. */
  fireTimer(): CompletionNotification | undefined {
    if (!this.#isEnabled || this.isAtLimit) return undefined;
    let first: readonly [id: number, dueAt: number] | undefined;
    for (const timer of this.#timers) if (first === undefined || timer[1] < first[1]) first = timer;
    if (first === undefined) return undefined;
    const [completionId, dueAt] = first;
    this.#timers.delete(completionId);
    this.#completions += 1;
    this.#timersFired += 1;
    this.now = Math.max(this.now, dueAt);
    return { type: MessageType.SleepCompletion, completionId, result: VOID };
  }
}

function placeholderId(number: number): string {
  const raw = new Uint8Array(RAW_INVOCATION_ID_BYTES);
  new DataView(raw.buffer).setUint32(RAW_INVOCATION_ID_BYTES - 4, number);
  return formatInvocationId(raw);
}
