/** Warns once per handler about invocations that `cancelOn` cannot reach. */
import type { Invocation, Tables } from "@holdfast/engine";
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
  // A record is being applied, so the application's callback must not run yet.
  if (isFirstWarning(warn, message)) queueMicrotask(() => warn(message));
}
