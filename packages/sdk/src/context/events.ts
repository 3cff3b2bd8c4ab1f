/** Implements `ctx.emit` and `ctx.waitFor`. */
import {
  decodeReceivedEvent,
  eventValidationError,
  expiredPositionOfFailure,
  isFirstWarning,
  MessageType,
  type Duration,
  type NotificationResult,
  type Result,
} from "@holdfast/protocol";

import { toMilliseconds } from "../definition/durations.ts";
import { requireEventDefinition } from "../definition/event.ts";
import { EMIT_OPTION_KEYS } from "../definition/option-names.ts";
import { UsageError } from "../errors.ts";
import type { StackCutoffFn } from "../replay/command-tracker.ts";
import type { DurableOp } from "../replay/durable-operations.ts";
import { checkCtxOptions, checkIdempotencyKey } from "../replay/option-checks.ts";
import type { HandlerSession } from "../replay/session.ts";
import { schemaIssuesText, type StandardSchema } from "../standard-schema.ts";
import type { EmitOptions, WaitForOptions } from "../stream-types.ts";
import { resolveEventScope } from "./call-arguments.ts";
import { keepLegacyDurations } from "./legacy-durations.ts";
import type { ResultValidators } from "./result-validators.ts";
import { optionalString, toStoredString } from "./validate-arguments.ts";

export function emitHandlerEvent(
  session: HandlerSession,
  input: unknown,
  payload: unknown,
  options: EmitOptions | undefined,
  entry: StackCutoffFn,
): void {
  const { name, keyOf, schema } = requireEventDefinition(input, "ctx.emit");
  checkCtxOptions(session, options, EMIT_OPTION_KEYS, "ctx.emit");
  const chosen = optionalString(options?.key, "The option key");
  const key =
    chosen ??
    (keyOf === undefined ? "" : toStoredString(keyOf(payload as never), `The key of the event "${name}"`));
  const rawId = options?.id ?? options?.idempotencyKey;
  const id = optionalString(rawId, "The option id");
  checkIdempotencyKey(session, rawId, "ctx.emit");
  const scope = resolveEventScope(session.start, options);
  const location = { kind: "event", name, key, ...scope } as const;
  const value = session.values.encodeArgument(payload, `event "${name}"`, location);
  const problem = eventValidationError({ name, key, id }, value.length);
  if (problem !== undefined) throw new UsageError(`${problem}.`);
  if (schema !== undefined && !session.notes.isReplaying)
    void warnOfInvalidPayload(session, name, schema, () => session.values.decode(value, location, false));
  session.issue(
    { type: MessageType.EmitEvent, event: name, key, scope: scope.scope ?? "", id: id ?? "", value },
    entry,
  );
}

/**
 * Only warns, because `ctx.emit` is synchronous and a schema need not be, and because a stricter schema must not change a replay.
 * The schema gets a copy, which it may modify.
 */
async function warnOfInvalidPayload(
  session: HandlerSession,
  name: string,
  schema: StandardSchema,
  copy: () => unknown,
): Promise<void> {
  try {
    const { issues } = await session.notes.validate(schema, copy());
    const { service, handler } = session.start;
    if (
      issues !== undefined &&
      isFirstWarning(session.environment.log, `${service}/${handler} emits ${name}`)
    )
      session.warn(
        `ctx.emit: the payload of "${name}" does not match its schema, so its recipients will fail`,
        schemaIssuesText(issues),
      );
  } catch {
    // A schema that throws has not rejected the payload. The recipients run it again.
  }
}

/** The events of one name, key and scope. */
interface Topic {
  /** Names the waits in messages and in `NamedSignalDispatcher`. */
  readonly label: string;
  readonly address: { readonly event: string; readonly key: string; readonly scope: string };
  /** The position of the last event that the engine has delivered, or 0. */
  after: number;
  /** The `lookBack` of the first wait. */
  readonly lookBackMs: number;
  request: DurableOp<void> | undefined;
}

/**
 * Requests the events of each topic one at a time, and passes them to the waits as if they were named signals. An event that
 * arrives after its wait has timed out is therefore kept for the next wait.
 *
 * Invariant: a topic has an open request whenever it has more waits than kept events.
 */
export class EventWaitDispatcher {
  readonly #session: HandlerSession;
  readonly #checks: ResultValidators;
  readonly #topics = new Map<string, Topic>();

  constructor(session: HandlerSession, checks: ResultValidators) {
    this.#session = session;
    this.#checks = checks;
  }

  /** `session` differs from that of the constructor for a wait in `ctx.cleanup`. */
  wait(
    session: HandlerSession,
    input: unknown,
    rawKey: unknown,
    options: WaitForOptions | undefined,
    entry: StackCutoffFn,
  ): DurableOp {
    const { name, schema } = requireEventDefinition(input, "ctx.waitFor");
    const key = toStoredString(
      rawKey,
      "The key passed to ctx.waitFor",
      'ctx.waitFor(event, key), with "" if the event has no key',
    );
    const problem = eventValidationError({ name, key });
    if (problem !== undefined) throw new UsageError(`${problem}.`);
    const scope = resolveEventScope(session.start, options);
    const lookBack: Duration | undefined = keepLegacyDurations(session, options?.lookBack ?? undefined);
    const lookBackMs = toMilliseconds(lookBack, "lookBack") ?? 0;
    const topic = this.#topic({ event: name, key, scope: scope.scope ?? "" }, lookBackMs);
    if (lookBackMs > topic.lookBackMs)
      throw new UsageError(
        `lookBack must be passed to the first wait for the ${topic.label}, because later waits continue from there.`,
      );
    const location = { kind: "event", name, key, ...scope } as const;
    const read =
      schema === undefined
        ? session.values.reader(location)
        : this.#checks.received(topic.label, location, schema);
    const operation = session.expect(
      "waitFor",
      topic.label,
      { kind: "named signal", name: topic.label },
      read,
    );
    const request = (): void => {
      if (topic.request?.isSettled !== false) this.#request(topic, entry);
    };
    operation.onResumed = request;
    request();
    return operation;
  }

  #topic(address: Topic["address"], lookBackMs: number): Topic {
    const { event, key, scope } = address;
    const label = `event ${event} with the key ${JSON.stringify(key)}${scope === "" ? "" : ` in the scope ${scope}`}`;
    let topic = this.#topics.get(label);
    if (topic === undefined)
      this.#topics.set(label, (topic = { label, address, after: 0, lookBackMs, request: undefined }));
    return topic;
  }

  #request(topic: Topic, entry: StackCutoffFn): void {
    const { namedSignals } = this.#session;
    const { label, address, after, lookBackMs } = topic;
    if (!namedSignals.needs(label)) return;
    const build = (completionId: number) =>
      ({
        type: MessageType.RequestEvent,
        ...address,
        after,
        lookBackMs,
        completionId,
        reportsExpiry: true,
      }) as const;
    const receive = (result: NotificationResult): void => {
      const received = toWaitResult(result);
      if (received === undefined) return;
      topic.after = received.position;
      namedSignals.deliver(label, { result: received.result, toNewest: true });
      this.#request(topic, entry);
    };
    topic.request = this.#session.request("event request", label, build, receive, entry);
    namedSignals.requests.set(label, topic.request.awaits);
  }
}

/** Returns what a wait receives: the event's payload, or the failure that reports its expiry. */
function toWaitResult(
  result: NotificationResult,
): { readonly position: number; readonly result: Result } | undefined {
  if (result.kind === "value") {
    const { position, value } = decodeReceivedEvent(result.value);
    return { position, result: { kind: "value", value } };
  }
  if (result.kind !== "failure") return undefined;
  const position = expiredPositionOfFailure(result.failure);
  return position === undefined ? undefined : { position, result };
}
