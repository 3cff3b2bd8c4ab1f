/** Defines events, and the options with which a handler subscribes to them. */
import {
  EVENT_BATCH_SIZE_MAX,
  EVENT_NAME_PATTERN,
  EVENT_NAME_RULE_TEXT,
  warnOfUnknownOptions,
  type EventBatchRule,
  type Duration,
  type EventRef,
  type HandlerKind,
} from "@holdfast/protocol";

import { describeArg, UsageError } from "../errors.ts";
import { requireSchema, type StandardSchema } from "../standard-schema.ts";
import { toMilliseconds } from "./durations.ts";

/** The return type of `event`. Senders pass an `Input`, and recipients get the `Value` that the schema makes of it. */
export interface EventDefinition<Input = unknown, Value = Input> extends EventRef<Input, Value> {
  readonly schema?: StandardSchema<Input, Value> | undefined;
}

export interface EventOptions<Input, Value> {
  /** Validates the payload when a handler or a wait receives it. */
  readonly schema?: StandardSchema<Input, Value>;
  /** Derives the event's key from its payload. The key selects the waits, the object and the workflow that receive it. */
  readonly key?: (payload: NoInfer<Input>) => string;
}

/** Collects events into one invocation. */
export interface BatchOptions {
  /** The maximum number of events, up to 1,000. */
  readonly size: number;
  /** The maximum time for which the first event of a batch waits for others. */
  readonly within: Duration;
}

/** A handler's validated `on` and `batch` options. */
export interface EventSubscription {
  readonly events: readonly EventDefinition[];
  readonly batch: EventBatchRule | undefined;
}

/**
 * Defines an event. Sending it starts every handler that subscribes to it, and wakes every invocation that is waiting for it.
 *
 * @param name The name in the address: `POST /restate/events/{name}`.
 * @example
 * export const paid = event("order/paid", { schema: Payment, key: (payment) => payment.orderId });
 */
export function event<Input = unknown, Value = Input>(
  name: string,
  options: EventOptions<Input, Value> = {},
): EventDefinition<Input, Value> {
  if (typeof name !== "string" || !EVENT_NAME_PATTERN.test(name))
    throw new TypeError(`Invalid event name ${describeArg(name)}: ${EVENT_NAME_RULE_TEXT}.`);
  warnOfUnknownOptions(options, { schema: true, key: true }, `event "${name}"`);
  const { schema, key } = options;
  requireSchema(schema, `schema of the event "${name}"`);
  if (key !== undefined && typeof key !== "function")
    throw new TypeError(
      `The key option of the event "${name}" must be a function, but is ${describeArg(key)}.`,
    );
  return { name, schema, keyOf: key };
}

/** Throws a UsageError if `input` is not an event definition. */
export function requireEventDefinition(input: unknown, what: string): EventDefinition {
  const { name } = (input ?? {}) as Partial<EventRef>;
  if (typeof input === "object" && typeof name === "string" && EVENT_NAME_PATTERN.test(name))
    return input as EventDefinition;
  throw new UsageError(`${what} requires the result of event(), but got ${describeArg(input)}.`);
}

/** Returns the events in an option of the handler `what`. */
export function parseOnOption(
  spec: { readonly on?: unknown; readonly cancelOn?: unknown },
  option: "on" | "cancelOn",
  what: string,
): EventDefinition[] {
  // An option that is present but undefined is usually an event that a circular import has not defined yet.
  if (!(option in spec)) return [];
  return [spec[option]].flat().map((each) => requireEventDefinition(each, `The option ${option} of ${what}`));
}

/** Validates the `on` and `batch` options of the handler `what`. Returns undefined if it subscribes to nothing. */
export function parseEventSubscription(
  what: string,
  kind: HandlerKind,
  spec: { readonly on?: unknown; readonly batch?: BatchOptions; readonly verify?: unknown },
  isRaw: boolean,
): EventSubscription | undefined {
  const events = parseOnOption(spec, "on", what);
  if (events.length > 0 && spec.verify !== undefined)
    throw new UsageError(`${what} cannot have both verify and on, because an event has no signature.`);
  if (events.length > 0 && isRaw)
    throw new UsageError(
      `${what} cannot have both raw input and on, because its input is the event's payload.`,
    );
  const batch = spec.batch ?? undefined;
  if (batch === undefined) return events.length === 0 ? undefined : { events, batch };
  if (events.length === 0)
    throw new UsageError(`${what} has the option batch, which requires the option on.`);
  if (kind === "run")
    throw new UsageError(`${what} cannot take batches, because a workflow runs once per key.`);
  const withinMs = toMilliseconds(batch.within, "batch.within");
  const { size } = batch;
  if (Number.isInteger(size) && size >= 1 && size <= EVENT_BATCH_SIZE_MAX && withinMs !== undefined)
    return { events, batch: { size, withinMs } };
  throw new UsageError(
    `The option batch of ${what} requires a size from 1 to ${EVENT_BATCH_SIZE_MAX} and a duration, e.g. { size: 100, within: "5s" }.`,
  );
}
