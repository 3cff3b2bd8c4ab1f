/** The runtime form of a definition: names, options and functions, without the types. */
import {
  HANDLER_NAME_PATTERN,
  isReservedName,
  toScheduleJson,
  encodeScheduleInput,
  hasMarkedBuffer,
  SERVICE_NAME_PATTERN,
  stringifyRequest,
  warnOfUnknownOptions,
  type AnyHandlerRef,
  type ServerSideSchemas,
  type DeclaredSchedule,
  type HandlerKind,
  type HandlerManifest,
  type Servable,
  type ServiceKind,
  type ServiceManifest,
} from "@holdfast/protocol";

import { describeArg } from "../errors.ts";
import { requireSchema, type SchemaRecord, type StandardSchema } from "../standard-schema.ts";
import { parseOnOption, parseEventSubscription, type BatchOptions, type EventSubscription } from "./event.ts";
import {
  copiedOptions,
  type ExecutionOptions,
  toManifestOptions,
  withoutUndefined,
} from "./execution-options.ts";
import { failureOptionsManifest } from "./failure-options.ts";
import { listFormerNames } from "./former-names.ts";
import type { AnyHandler, AnySharedHandler, HandlerSchedule } from "./handler.ts";
import { toJsonSchema } from "./json-schema.ts";
import { HANDLER_OPTION_KEYS } from "./option-names.ts";
import { isRawSchema } from "./raw-input.ts";
import { fnv1aHash, schemaTraits } from "./schema-traits.ts";
import { toServerSchema } from "./server-validation-schema.ts";
import { inferTagPaths, type TagsFunction } from "./tag-paths.ts";
import { checkWebhookOptions, webhookManifest, type WebhookOptions } from "./webhook-options.ts";

/** The property in which a definition stores its runtime form. Not part of the public API. */
export const DEFINITION_SYMBOL: unique symbol = Symbol.for("holdfast.definition") as never;

export interface ServiceSpec {
  readonly name: string;
  readonly kind: ServiceKind;
  readonly options: ExecutionOptions;
  readonly handlers: ReadonlyMap<string, RuntimeHandler>;
  readonly state?: SchemaRecord | undefined;
}

export interface RuntimeHandler {
  readonly service: string;
  readonly name: string;
  /** The current "service/handler", if `service` and `name` are a former name. */
  readonly currentName?: string;
  readonly kind: HandlerKind;
  /** Set if its definition comes from `holdfast/v1`. */
  readonly isV1?: true;
  readonly options: ExecutionOptions &
    WebhookOptions & { readonly schedule?: HandlerSchedule | readonly HandlerSchedule[] };
  readonly input: StandardSchema | undefined;
  readonly isRaw: boolean;
  readonly output: StandardSchema | undefined;
  readonly tags: TagsFunction | undefined;
  readonly subscription: EventSubscription | undefined;
  /** The names of the events that cancel its invocations. */
  readonly cancelOn: readonly string[];
  /** The durable promises of the handler's workflow. */
  readonly promises: SchemaRecord | undefined;
  readonly run: (context: never, input: never) => unknown;
}

/** A handler as users write it, without its types. */
export type UntypedHandler =
  | AnyHandler<never>
  | AnySharedHandler<never>
  | ((context: never, input: never) => unknown);

type SpecWithSchemas = ExecutionOptions &
  WebhookOptions & {
    readonly input?: StandardSchema;
    readonly output?: StandardSchema;
    readonly tags?: TagsFunction;
    readonly on?: unknown;
    readonly batch?: BatchOptions;
  };

/** Returns the handlers that a user passed. Throws a TypeError if they are not an object that maps names to handlers. */
export function readHandlerMap(service: string, handlers: unknown): Readonly<Record<string, UntypedHandler>> {
  if (typeof handlers === "object" && handlers !== null && !Array.isArray(handlers))
    return handlers as Readonly<Record<string, UntypedHandler>>;
  throw new TypeError(
    `"${service}" expects an object that maps names to handlers, e.g. { greet: async (ctx, name) => … }, but received ${describeArg(handlers)}.`,
  );
}

/** Creates the runtime form of a handler. `place.kind` is the kind to use unless the handler is marked as shared. */
export function toRuntimeHandler(
  location: {
    readonly service: string;
    readonly name: string;
    readonly kind: HandlerKind;
    readonly promises?: SchemaRecord;
  },
  written: UntypedHandler,
): RuntimeHandler {
  const { service, name } = location;
  checkServiceOrHandlerName("handler", name);
  const { run, runShared, spec } = splitHandler(written);
  const what = `"${service}/${name}"`;
  const called = run ?? runShared;
  if (typeof called !== "function") {
    throw new TypeError(
      `${what} is ${describeArg(written)}, which is not a handler. Pass a function, or the result of handler() or shared(). ` +
        "Pass service options before the handlers.",
    );
  }
  const tags = spec.tags ?? undefined;
  if (tags !== undefined && typeof tags !== "function") {
    throw new TypeError(
      `The tags option of ${what} must be a function, but is ${describeArg(tags)}. Example: tags: (input) => ({ customer: input.customer }).`,
    );
  }
  if (location.kind === "run")
    warnOfUnknownOptions(
      spec,
      { ...HANDLER_OPTION_KEYS, key: true, promises: true, state: true },
      `workflow "${service}"`,
    );
  else warnOfUnknownOptions(spec, HANDLER_OPTION_KEYS, `handler ${what}`);
  checkWebhookOptions(spec, location.kind, what);
  const input = requireSchema(spec.input, `input of ${what}`);
  if (isRawSchema(input) && spec.exactIntegers)
    throw new TypeError(
      `exactIntegers has no effect on the raw input of ${what}. Parse the body with parseJsonExactly instead.`,
    );
  const subscription = parseEventSubscription(what, location.kind, spec, isRawSchema(input));
  const cancelOn = parseOnOption(spec, "cancelOn", what).map((event) => event.name);
  const common = subscription?.events.find((event) => cancelOn.includes(event.name));
  if (location.kind === "run" && common !== undefined)
    throw new TypeError(
      `${what} has the event "${common.name}" in both on and cancelOn. A workflow runs once per key, so a second event would cancel the run and start nothing. Use a service or an object to keep only the newest run.`,
    );
  return {
    service,
    name,
    kind: run === undefined ? "shared" : location.kind,
    options: spec,
    input,
    isRaw: isRawSchema(input),
    output: requireSchema(spec.output, `output of ${what}`),
    tags,
    subscription,
    cancelOn,
    promises: location.promises,
    run: called,
  };
}

/** Makes the handlers of a newly created definition start their invocations under the rules of `holdfast/v1`. */
export function markAsV1(definition: object): object {
  const { handlers } = (definition as Record<typeof DEFINITION_SYMBOL, ServiceSpec>)[DEFINITION_SYMBOL];
  for (const handler of handlers.values()) Object.assign(handler, { isV1: true });
  return definition;
}

type Run = RuntimeHandler["run"];

function splitHandler(written: UntypedHandler): {
  readonly run?: Run;
  readonly runShared?: Run;
  readonly spec: SpecWithSchemas;
} {
  if (typeof written === "function") return { run: written, spec: {} };
  const input: unknown = written;
  return typeof input === "object" && input !== null && "spec" in input ? written : { spec: {} };
}

/** Throws a TypeError if `name` is not a valid service or handler name. */
export function checkServiceOrHandlerName(what: "service" | "handler", name: string): void {
  if (typeof name !== "string")
    throw new TypeError(
      `A ${what} requires a name as its first argument, but received ${describeArg(name)}.`,
    );
  const [pattern, rest] =
    what === "service" ? [SERVICE_NAME_PATTERN, '"_", "-" or "."'] : [HANDLER_NAME_PATTERN, 'or "_"'];
  if (!pattern.test(name)) {
    throw new TypeError(
      `Invalid ${what} name "${name}": use a letter followed by letters, digits, ${rest}, up to 200 characters in total.`,
    );
  }
  if (what === "service" && isReservedName(name)) {
    throw new TypeError(
      `Invalid service name "${name}": the server reserves this name. Choose a different name.`,
    );
  }
}

/**
 * Creates the reference that callers pass to `ctx.call` and similar methods. The argument and result types exist only at
 * compile time.
 */
export function toHandlerRef(handler: RuntimeHandler, keyOf?: (input: never) => string): AnyHandlerRef {
  const { service, name, kind } = handler;
  const reference: Omit<AnyHandlerRef, "~args" | "~output"> = {
    service,
    handler: name,
    kind,
    ...(keyOf === undefined ? {} : { keyOf }),
    ...(handler.isRaw ? { isRaw: true } : {}),
    ...(handler.options.verify === undefined ? {} : { verifies: true }),
  };
  return reference as AnyHandlerRef;
}

/**
 * Returns the runtime forms of the definitions that a user passed. Throws a TypeError if a value is not a definition, or if
 * two definitions have the same name.
 */
export function toRuntimeDefinitions(servables: readonly Servable[]): readonly ServiceSpec[] {
  if (!Array.isArray(servables))
    throw new TypeError(
      `services must be an array of definitions, e.g. [mail], but is ${describeArg(servables)}.`,
    );
  const byName = new Map<string, ServiceSpec>();
  for (const [index, servable] of servables.entries()) {
    const definition = (servable as Partial<Record<typeof DEFINITION_SYMBOL, ServiceSpec>> | undefined)?.[
      DEFINITION_SYMBOL
    ];
    if (definition === undefined) {
      throw new TypeError(
        `services[${index}] is not a definition. Pass the result of service(), object() or workflow().`,
      );
    }
    if (byName.has(definition.name)) {
      throw new TypeError(
        `Two definitions are named "${definition.name}". Names must be unique within an endpoint, so rename one of them.`,
      );
    }
    byName.set(definition.name, definition);
  }
  return [...byName.values()];
}

export function withFormerNames(definitions: readonly ServiceSpec[]): readonly ServiceSpec[] {
  const all = new Map(definitions.map((each) => [each.name, { ...each, handlers: new Map(each.handlers) }]));
  for (const definition of definitions) {
    for (const handler of definition.handlers.values()) {
      for (const former of listFormerNames(handler, definition)) {
        const [service = "", name = ""] = former.split("/");
        const owner = all.get(service) ?? {
          ...definition,
          name: service,
          handlers: new Map<string, RuntimeHandler>(),
        };
        all.set(service, owner);
        owner.handlers.set(name, {
          ...handler,
          service,
          name,
          currentName: `${definition.name}/${handler.name}`,
        });
      }
    }
  }
  return [...all.values()];
}

export function serviceManifest(definition: ServiceSpec, usesDefaultCodec: boolean): ServiceManifest {
  const misplaced = ["schedule", "verify", "idempotencyHeader", "on", "cancelOn", "batch"].find(
    (name) => name in definition.options,
  );
  if (misplaced !== undefined)
    throw new TypeError(
      `"${definition.name}" has ${/^[io]/.test(misplaced) ? "an" : "a"} ${misplaced} option, which is valid only on a handler: handler({ ${misplaced} }, …).`,
    );
  return {
    ...toManifestOptions(definition.options),
    name: definition.name,
    kind: definition.kind,
    ...copiedOptions(definition.options, "service"),
    handlers: [...definition.handlers.values()].map((handler) =>
      handlerManifest(handler, definition, usesDefaultCodec),
    ),
  };
}

function handlerManifest(
  handler: RuntimeHandler,
  service: ServiceSpec,
  usesDefaultCodec: boolean,
): HandlerManifest {
  const { subscription } = handler;
  const inputSchema = toJsonSchema(handler.input, "input");
  const outputSchema = toJsonSchema(handler.output, "output");
  const declared = [handler.options.schedule ?? []].flat();
  const schedules = declared.map(declaredSchedule);
  const serverSide = withEncodedInputs(serverSchemas(handler, usesDefaultCodec), declared);
  const renamedFrom = listFormerNames(handler, service);
  const { options } = handler;
  const cancellation =
    options.cancellation ?? service.options.cancellation ?? (handler.isV1 ? "strict" : "once");
  if ((options.concurrentUndos ?? service.options.concurrentUndos) === true && cancellation !== "strict")
    throw new TypeError(
      `concurrentUndos of "${service.name}/${handler.name}" requires cancellation: "strict". Set that option, or import from "holdfast/v1".`,
    );
  return {
    ...webhookManifest(handler, service.options),
    ...toManifestOptions(handler.options),
    ...failureOptionsManifest(handler, service),
    ...((handler.options.exactIntegers ?? service.options.exactIntegers) ? { exactIntegers: true } : {}),
    ...(handler.isRaw ? { isRaw: true } : {}),
    name: handler.name,
    kind: handler.kind,
    ...copiedOptions(handler.options, "handler"),
    ...withoutUndefined({ inputSchema, outputSchema, certain: serverSide }),
    ...(schedules.length === 0 ? {} : { schedules }),
    ...(renamedFrom.length === 0 ? {} : { renamedFrom }),
    ...(subscription === undefined ? {} : { on: subscription.events.map(({ name }) => name) }),
    ...(subscription?.batch === undefined ? {} : { batch: subscription.batch }),
    ...(handler.cancelOn.length === 0 ? {} : { cancelOn: handler.cancelOn }),
    ...(handler.tags === undefined
      ? {}
      : { tags: inferTagPaths(handler.tags, `"${handler.service}/${handler.name}"`) }),
    ...(handler.kind === "run" ? { promises: promiseSchemas(handler.promises ?? {}) } : {}),
  };
}

function withEncodedInputs(
  certain: ServerSideSchemas | undefined,
  schedules: readonly HandlerSchedule[],
): ServerSideSchemas | undefined {
  const inputs = schedules.map(({ input }) => encodeScheduleInput(input));
  if (!inputs.some(hasMarkedBuffer)) return certain;
  return { ...certain, encodedScheduleInputs: inputs.map((text) => (hasMarkedBuffer(text) ? text : null)) };
}

/**
 * Converts a schedule to its manifest form. The server validates the schedule at registration, because only the server has
 * the calendar logic.
 */
function declaredSchedule(schedule: HandlerSchedule): DeclaredSchedule {
  if (typeof schedule !== "object")
    throw new TypeError(
      `schedule must be an object, e.g. { cron: "0 2 * * *" }, but is ${describeArg(schedule)}.`,
    );
  return JSON.parse(stringifyRequest(toScheduleJson(schedule))) as DeclaredSchedule;
}

function serverSchemas(
  { kind, input, promises = {} }: RuntimeHandler,
  usesDefaultCodec: boolean,
): ServerSideSchemas | undefined {
  const inputSchema = toServerSchema(input, usesDefaultCodec);
  const settled = Object.entries(kind === "run" ? promises : {}).flatMap(([name, schema]) => {
    const serverSide = toServerSchema(schema, usesDefaultCodec);
    return serverSide === undefined ? [] : [[name, serverSide] as const];
  });
  const fingerprints = {
    input: input === undefined ? "" : schemaTraits(input).fingerprint,
    promises: promiseSchemasFingerprint(promises),
  };
  if (fingerprints.input === "" && fingerprints.promises === "") return undefined;
  return {
    fingerprints,
    ...(inputSchema === undefined ? {} : { input: inputSchema }),
    ...(settled.length === 0 ? {} : { promises: Object.fromEntries(settled) }),
  };
}

/** Returns a single fingerprint for all promises of a workflow, or "" if it has none. */
export function promiseSchemasFingerprint(promises: SchemaRecord): string {
  const parts = Object.entries(promises).map(
    ([name, schema]) => `${name} ${schema ? schemaTraits(schema).fingerprint : ""}`,
  );
  return parts.length === 0 ? "" : fnv1aHash(parts.join());
}

function promiseSchemas(promises: SchemaRecord): Readonly<Record<string, unknown>> {
  return Object.fromEntries(
    Object.entries(promises).map(([name, schema]) => [name, toJsonSchema(schema, "input") ?? true]),
  );
}
