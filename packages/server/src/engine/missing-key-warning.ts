/** Warns once about the invocations and events that `cancelOn` cannot match, because they have no key. */
import type { Invocation, NewEvent, Tables } from "@holdfast/engine";
import { isFirstWarning } from "@holdfast/protocol";

/** Call this for each new invocation. */
export function warnOfMissingKey(
  tables: Tables,
  { target, extras, source }: Readonly<Invocation>,
  warn: (message: string) => void,
): void {
  if (tables.cancelledHandlers.size === 0 || target.key !== "") return;
  if ((extras?.cancelKey ?? extras?.queueing?.group) !== undefined) return;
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
  { name, key }: NewEvent,
  warn: (message: string) => void,
): void {
  if (key === "" && tables.cancelledHandlers.has(name))
    warnOnce(warn, `The cancelOn event "${name}" has no key, so it cancels nothing. Send it with a key.`);
}

function warnOnce(warn: (message: string) => void, message: string): void {
  // A record is being applied, so the application's callback must not run yet.
  if (isFirstWarning(warn, message)) queueMicrotask(() => warn(message));
}
