import type { Servable, WorkflowRef } from "@holdfast/protocol";

import type { ObjectState, ReadonlyStateApi, WorkflowContext, WorkflowSharedContext } from "../context.ts";
import { withoutUndefined } from "../definition/execution-options.ts";
import type {
  AnyHandler,
  HandlerFunction,
  HandlerSpec,
  HandlerInputArgs,
  References,
} from "../definition/handler.ts";
import {
  checkServiceOrHandlerName,
  toRuntimeHandler,
  DEFINITION_SYMBOL,
  readHandlerMap,
  toHandlerRef,
  type ServiceSpec,
} from "../definition/runtime-definition.ts";
import { requireSchema, type SchemaRecord } from "../standard-schema.ts";
import { toServable } from "./servable.ts";

/** The name of a workflow's main handler in addresses: `POST /{workflow}/{key}/run`. */
export const WORKFLOW_MAIN_HANDLER = "run";

export interface WorkflowOptions<
  CallerInput,
  Input,
  Output,
  CallerOutput,
  Promises,
  Schemas,
> extends HandlerSpec<CallerInput, Input, Output, CallerOutput> {
  /** The schemas of the workflow's durable promises, by name. */
  readonly promises?: Promises;
  /** The state schemas, by name. */
  readonly state?: Schemas;
}

type WithKey<Input> = {
  /** Derives the key from the input. Callers then pass only the input. */
  readonly key: (input: NoInfer<Input>) => string;
};
type WithoutKey = { readonly key?: undefined };

type AnyWorkflowOptions = WorkflowOptions<unknown, unknown, unknown, unknown, SchemaRecord, SchemaRecord> & {
  readonly key?: ((input: never) => string) | undefined;
};
type WorkflowFunction = (context: never, input: never) => unknown;

type SharedHandlers<Promises, Schemas extends SchemaRecord> = Readonly<
  Record<
    string,
    | AnyHandler<WorkflowSharedContext<Promises, ReadonlyStateApi<Schemas>>>
    | HandlerFunction<WorkflowSharedContext<Promises, ReadonlyStateApi<Schemas>>>
  >
>;

/**
 * The return type of `workflow`. Pass the definition to an endpoint or an embedded server. Callers use it as the reference
 * to the main handler. The other handlers are in `handlers`.
 */
export type WorkflowDefinition<Args extends readonly unknown[], Output, Promises, Handlers> = WorkflowRef<
  Args,
  Output,
  Promises
> &
  Servable & { readonly handlers: References<Handlers, [key: string]> };

/**
 * Defines a workflow. Its main handler runs once per key and has its own durable promises and state. Its other handlers can
 * read that state and settle those promises.
 *
 * @param name The name in the address: `POST /{name}/{key}/run`.
 * @param options Schemas, promises, retries and retention. `key` derives the key from the input.
 * @param run The main handler.
 * @param handlers Handlers that run concurrently with the main handler, or after it. They can read state, settle promises
 * and wait for them.
 * @throws TypeError for an invalid name. Options are validated when an endpoint or server starts with the definition.
 * @example
 * export const release = workflow("release", { input: Release, promises: { approval: z.object({ by: z.string() }) } },
 *   async (ctx, release) => {
 *     const image = await ctx.run("build", () => build(release));
 *     const approval = await ctx.promise("approval").get({ timeout: "24h" });
 *     if (!approval.ok) throw new TerminalError("nobody approved in time");
 *     await ctx.run("switch", () => switchTraffic(image));
 *   },
 *   { approve: (ctx, by: string) => ctx.promise("approval").resolve({ by }) },
 * );
 */
export function workflow<Input = undefined, Output = void, Handlers = {}>(
  name: string,
  run: (context: WorkflowContext<{}, ObjectState<SchemaRecord>>, input: Input) => Output | Promise<Output>,
  handlers?: Handlers & SharedHandlers<{}, SchemaRecord>,
): WorkflowDefinition<[key: string, ...HandlerInputArgs<Input>], Output, {}, Handlers>;
export function workflow<
  Input = undefined,
  Output = void,
  Promises extends SchemaRecord = {},
  Schemas extends SchemaRecord = SchemaRecord,
  Handlers = {},
  CallerInput = Input,
  CallerOutput = Output,
>(
  name: string,
  options: WorkflowOptions<CallerInput, Input, Output, CallerOutput, Promises, Schemas> &
    WithKey<CallerInput>,
  run: (context: WorkflowContext<Promises, ObjectState<Schemas>>, input: Input) => Output | Promise<Output>,
  handlers?: Handlers & SharedHandlers<Promises, Schemas>,
): WorkflowDefinition<HandlerInputArgs<CallerInput>, CallerOutput, Promises, Handlers>;
export function workflow<
  Input = undefined,
  Output = void,
  Promises extends SchemaRecord = {},
  Schemas extends SchemaRecord = SchemaRecord,
  Handlers = {},
  CallerInput = Input,
  CallerOutput = Output,
>(
  name: string,
  options: WorkflowOptions<CallerInput, Input, Output, CallerOutput, Promises, Schemas> & WithoutKey,
  run: (context: WorkflowContext<Promises, ObjectState<Schemas>>, input: Input) => Output | Promise<Output>,
  handlers?: Handlers & SharedHandlers<Promises, Schemas>,
): WorkflowDefinition<[key: string, ...HandlerInputArgs<CallerInput>], CallerOutput, Promises, Handlers>;
export function workflow(
  name: string,
  first: AnyWorkflowOptions | WorkflowFunction,
  second?: WorkflowFunction | object,
  third?: object,
): object {
  checkServiceOrHandlerName("service", name);
  const isBare = typeof first === "function";
  const options: AnyWorkflowOptions = isBare ? {} : first;
  const run = (isBare ? first : second) as WorkflowFunction;
  const handlers = (isBare ? second : third) ?? {};
  const promises = options.promises ?? {};
  for (const [promise, schema] of Object.entries(promises)) {
    requireSchema(schema, `promise "${promise}" of "${name}"`);
  }
  const main = toRuntimeHandler(
    { service: name, name: WORKFLOW_MAIN_HANDLER, kind: "run", promises },
    { spec: options, run },
  );
  const others = Object.entries(readHandlerMap(name, handlers)).map(([handlerName, written]) => {
    if (handlerName === WORKFLOW_MAIN_HANDLER) {
      throw new TypeError(
        `Workflow "${name}": the name "${WORKFLOW_MAIN_HANDLER}" is reserved for the main handler. Rename the shared handler.`,
      );
    }
    return toRuntimeHandler({ service: name, name: handlerName, kind: "shared", promises }, written);
  });
  const all = new Map([main, ...others].map((handler) => [handler.name, handler]));
  const { documentation, metadata } = options;
  const about = withoutUndefined({ documentation, metadata });
  const definition: ServiceSpec = {
    name,
    kind: "workflow",
    options: about,
    handlers: all,
    state: options.state,
  };
  return toServable({
    ...toHandlerRef(main, options.key),
    handlers: Object.fromEntries(others.map((handler) => [handler.name, toHandlerRef(handler)])),
    [DEFINITION_SYMBOL]: definition,
  });
}
