import { warnOfUnknownOptions, type Servable } from "@holdfast/protocol";

import type { Context, ObjectContext, SharedContext, ObjectState, ReadonlyStateApi } from "../context.ts";
import type { ExecutionOptions } from "../definition/execution-options.ts";
import type { AnyHandler, AnySharedHandler, HandlerFunction, References } from "../definition/handler.ts";
import { SERVICE_OPTION_KEYS } from "../definition/option-names.ts";
import {
  checkServiceOrHandlerName,
  toRuntimeHandler,
  DEFINITION_SYMBOL,
  readHandlerMap,
  toHandlerRef,
  type ServiceSpec,
} from "../definition/runtime-definition.ts";
import type { SchemaRecord } from "../standard-schema.ts";
import { toServable } from "./servable.ts";

/**
 * The return type of `service`. Pass the definition to an endpoint or an embedded server, and use its handlers (`mail.send`)
 * in calls.
 */
export type ServiceDefinition<Handlers> = References<Handlers, []> & Servable;
/**
 * The return type of `object`. Pass the definition to an endpoint or an embedded server, and use its handlers
 * (`counter.add`) in calls.
 */
export type ObjectDefinition<Handlers> = References<Handlers, [key: string]> & Servable;

type ServiceHandlers = Readonly<Record<string, AnyHandler<Context> | HandlerFunction<Context>>>;

type ObjectHandlers<Schemas extends SchemaRecord> = Readonly<
  Record<
    string,
    | AnyHandler<ObjectContext<ObjectState<Schemas>>>
    | AnySharedHandler<SharedContext<ReadonlyStateApi<Schemas>>>
    | HandlerFunction<ObjectContext<ObjectState<Schemas>>>
  >
>;

/**
 * Defines a service, which is a set of handlers with no key and no state. Any number of calls can run concurrently.
 *
 * @param name The name in the address: `POST /{name}/{handler}`. Changing it creates a new service.
 * @param handlers The handlers by name. Each is an async function or the result of `handler`.
 * @throws TypeError for an invalid name. Options are validated when an endpoint or server starts with the definition.
 * @example
 * export const mail = service("mail", {
 *   send: async (ctx, to: string) => ctx.run("send", () => smtp.send(to)),
 * });
 * await ctx.call(mail.send, "kim@example.com");
 */
export function service<Handlers extends ServiceHandlers>(
  name: string,
  handlers: Handlers,
): ServiceDefinition<Handlers>;
export function service<Handlers extends ServiceHandlers>(
  name: string,
  options: ExecutionOptions,
  handlers: Handlers,
): ServiceDefinition<Handlers>;
export function service(name: string, first: object, second?: object): object {
  return define("service", name, first, second);
}

export interface ObjectOptions<Schemas extends SchemaRecord> extends ExecutionOptions {
  /**
   * The state schemas by name, which determine the types of `ctx.state`. Without them, state can have any names and any
   * storable values.
   */
  readonly state?: Schemas;
}

/**
 * Defines a virtual object, which has handlers and separate state for each key. One exclusive handler runs at a time per
 * key, in call order. Handlers defined with `shared` run concurrently and can only read state.
 *
 * @param name The name in the address: `POST /{name}/{key}/{handler}`.
 * @param handlers The handlers by name. Each is an async function or the result of `handler` or `shared`.
 * @throws TypeError for an invalid name. Options are validated when an endpoint or server starts with the definition.
 * @example
 * export const counter = object("counter", { state: { count: z.number() } }, {
 *   add: async (ctx, amount: number) => {
 *     const count = ((await ctx.state.get("count")) ?? 0) + amount;
 *     ctx.state.set("count", count);
 *     return count;
 *   },
 * });
 * await ctx.call(counter.add, "visits", 1);
 */
export function object<Handlers extends ObjectHandlers<SchemaRecord>>(
  name: string,
  handlers: Handlers,
): ObjectDefinition<Handlers>;
export function object<Handlers extends ObjectHandlers<Schemas>, Schemas extends SchemaRecord = SchemaRecord>(
  name: string,
  options: ObjectOptions<Schemas>,
  handlers: Handlers,
): ObjectDefinition<Handlers>;
export function object(name: string, first: object, second?: object): object {
  return define("object", name, first, second);
}

function define(kind: "service" | "object", name: string, first: object, second: object | undefined): object {
  checkServiceOrHandlerName("service", name);
  const options: ExecutionOptions & Pick<ServiceSpec, "state"> = second === undefined ? {} : first;
  const written = readHandlerMap(name, second ?? first);
  const handlers = new Map(
    Object.entries(written).map(([handlerName, handler]) => [
      handlerName,
      toRuntimeHandler(
        { service: name, name: handlerName, kind: kind === "service" ? "plain" : "exclusive" },
        handler,
      ),
    ]),
  );
  const names = kind === "object" ? { ...SERVICE_OPTION_KEYS, state: true as const } : SERVICE_OPTION_KEYS;
  warnOfUnknownOptions(options, names, `${kind} "${name}"`);
  const definition: ServiceSpec = {
    name,
    kind,
    options,
    handlers,
    state: kind === "object" ? options.state : undefined,
  };
  const references = [...handlers].map(
    ([handlerName, handler]) => [handlerName, toHandlerRef(handler)] as const,
  );
  return toServable({ ...Object.fromEntries(references), [DEFINITION_SYMBOL]: definition });
}
