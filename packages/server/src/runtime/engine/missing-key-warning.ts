/** Warns once about the invocations and events that `cancelOn` or a wait cannot match, because they have no key. */
import {
  topicKey,
  cancelOnFilterOf,
  queueOptionsOf,
  type Invocation,
  type EventInput,
  type Tables,
} from "@holdfast/engine";
import { isFirstWarning } from "@holdfast/protocol";

/** Call this for each new invocation. */
export function warnOfMissingCancelKey(
  tables: Tables,
  row: Readonly<Invocation>,
  warn: (message: string) => void,
): void {
  const { target, source } = row;
  if (tables.cancelledHandlers.size === 0 || target.key !== "") return;
  if ((cancelOnFilterOf(row) ?? queueOptionsOf(row)?.group) !== undefined) return;
  const { cancelOn = [], batch } = tables.service(target.service)?.handlers.get(target.handler) ?? {};
  if (cancelOn.length === 0) return;
  const advice =
    source.kind !== "event"
      ? "Pass the key in the call option group."
      : batch === undefined
        ? "Give the starting event a key."
        : "To cancel a batch that has started, subscribe an object, which has a separate batch for each key.";
  const message = `An invocation of ${target.service}/${target.handler} has no key, so cancelOn cannot cancel it. ${advice}`;
  warnOnce(warn, message);
}

/** Call this for each new event. */
export function warnOfMissingEventKey(
  tables: Tables,
  { name, key }: EventInput,
  warn: (message: string) => void,
): void {
  if (key === "" && tables.cancelledHandlers.has(name))
    warnOnce(warn, `The cancelOn event "${name}" has no key, so it cancels nothing. Send it with a key.`);
}

/** A check scans the topics in memory, so it runs at most this often in total, and for one name. In milliseconds. */
const CHECK_INTERVAL_MS = 1_000;
const NAME_INTERVAL_MS = 60_000;

/** Warns of an event without a key whose name is otherwise used with keys. The server does not know the event's definition. */
export class KeylessEventWarning {
  readonly #checked = new Set<string>();
  #checkAt = 0;
  #clearAt = 0;

  /** Call this for each new event. */
  check({ events, meta: { now } }: Tables, event: EventInput, warn: (message: string) => void): void {
    if (event.key !== "" || now < this.#checkAt) return;
    if (now >= this.#clearAt) {
      this.#checked.clear();
      this.#clearAt = now + NAME_INTERVAL_MS;
    }
    const topic = topicKey(event);
    if (this.#checked.has(topic)) return;
    this.#checked.add(topic);
    this.#checkAt = now + CHECK_INTERVAL_MS;
    // The topics with a key sort between the one without a key, which ends with a space, and the same text with "!".
    if (events.topics.scanPage(`${topic}\u0000`, `${topic.slice(0, -1)}!`, 1).rows.length === 0) return;
    warnOnce(
      warn,
      `An event "${event.name}" has no key, so it wakes no wait that has one. Over HTTP, pass the key as ?key=KEY.`,
    );
  }
}

function warnOnce(warn: (message: string) => void, message: string): void {
  // A record is being applied, so the application's callback must not run yet.
  if (isFirstWarning(warn, message)) queueMicrotask(() => warn(message));
}
