/** The HTTP operations on the durable promises of workflows: peek, resolve and reject. */

import {
  declaredPromises,
  toObjectRowKey,
  type ObjectRef,
  type ServiceEntry,
  type Tables,
} from "@holdfast/engine";
import {
  closestName,
  HoldfastError,
  toErrorBody,
  type ServerSideSchema,
  type ErrorSource,
  type HandlerManifest,
  type Result,
} from "@holdfast/protocol";

import {
  andThen,
  catchErrors,
  validationCost,
  type HttpRequest,
  type HttpResponse,
  type MaybePromise,
  packPromiseResults,
  type PromiseResponseKind,
  sendError,
  sendJsonText,
  sendProblem,
  type BodyValidationOptions,
} from "../base/index.ts";
import type { EngineAccess } from "../runtime/index.ts";
import { requireHandler, requireService, requireValidKey, requirePublicHandler } from "./call-target.ts";
import { rejectionToError } from "./outcome-response.ts";

export type PromiseSettleAction = "resolve" | "reject";

export type PromiseRef = ObjectRef & { readonly name: string };

export type PromiseRouteDeps = {
  readonly engine: EngineAccess;
  readonly settings: { readonly keyBytesMax: number; readonly jsonDepthMax: number };
  readonly source: ErrorSource;
  readonly onInternalError: (error: unknown) => void;
};

/**
 * Selects the workflows whose promises are accessible. "all" allows every workflow. "public" rejects requests for a private
 * workflow, and "hides-private" reports a private workflow as not found.
 */
export type PromiseAccessLevel = "all" | "public" | "hides-private";

/** Throws if the promise cannot exist. Returns the part of its payload's schema that the server can check. */
export function requireWorkflowPromise(
  { engine, settings }: PromiseRouteDeps,
  address: PromiseRef,
  reach: PromiseAccessLevel,
): ServerSideSchema | undefined {
  const { service, key } = address;
  const row = requireService(engine.tables, service, reach === "hides-private");
  const run = requireRunHandler(row);
  if (reach === "hides-private") requireHandler(row, run.name, true);
  else if (reach === "public") requirePublicHandler(row, run);
  requireValidKey(service, key, settings.keyBytesMax);
  return workflowPromiseSchema(engine.tables, address);
}

/** Like `requireWorkflowPromise`, for a workflow that is known to exist. */
export function workflowPromiseSchema(tables: Tables, address: PromiseRef): ServerSideSchema | undefined {
  const { service, name } = address;
  const declared = declaredPromises(tables, address);
  if (declared === undefined) return undefined;
  if (declared.has(name)) return declared.get(name);
  const promises = [...declared.keys()];
  const meant = closestName(name, promises);
  throw new HoldfastError(
    "promise-not-found",
    { service, promise: name, promises },
    meant === undefined ? {} : { hint: `Did you mean "${meant}"?` },
  );
}

/** Returns the `run` handler of a workflow. Throws if the service is not a workflow. */
export function requireRunHandler({ manifest }: ServiceEntry): HandlerManifest {
  const run = manifest.handlers.find(({ kind }) => kind === "run");
  if (manifest.kind === "workflow" && run !== undefined) return run;
  const message = `"${manifest.name}" is not a workflow, so it has no promises`;
  throw new HoldfastError("promise-not-found", { service: manifest.name }, { message });
}

/** Returns undefined while the promise is pending. */
export function promiseResult(tables: Tables, address: PromiseRef): Result | undefined {
  return tables.objects.get(toObjectRowKey(address))?.promises.get(address.name)?.result;
}

/** Settles a promise for an HTTP or in-process client. If it `existed`, the promise keeps its `stored` result. */
export async function proposePromiseResult(
  engine: Pick<EngineAccess, "propose">,
  address: PromiseRef,
  result: Result,
): Promise<{ readonly existed: boolean; readonly stored: Result }> {
  const outcome = await engine.propose({ kind: "complete-promise", ...address, result });
  if (!outcome.ok) throw rejectionToError(outcome, { ...address });
  return { existed: outcome.detail?.existed === true, stored: outcome.detail?.result ?? result };
}

export function handlePeekPromise(context: PromiseRouteDeps, res: HttpResponse, address: PromiseRef): void {
  const result = promiseResult(context.engine.tables, address);
  context.engine.whenDurable(
    () => {
      respond(context, res, result, { kind: "state" });
    },
    (error) => {
      sendError(res, error, context.source, context.onInternalError);
    },
  );
}

export function handleSettlePromise(
  context: PromiseRouteDeps,
  req: HttpRequest,
  res: HttpResponse,
  promise: {
    readonly address: PromiseRef;
    readonly certain: ServerSideSchema | undefined;
    readonly verb: PromiseSettleAction;
    /** Runs immediately before the record is proposed. Returns true if it has responded, and nothing must be proposed. */
    readonly intercept?: () => boolean;
  },
  body: Uint8Array,
): MaybePromise<void> {
  const { address, certain, verb, intercept } = promise;
  const contentType = req.headers["content-type"];
  const what = { service: address.service, handler: address.name, promise: address.name };
  const check = { what, certain, contentType, depthMax: context.settings.jsonDepthMax };
  return andThen(parsePromiseResultBody(context, verb, body, check), async (result) => {
    if (intercept?.() === true) return;
    const { existed, stored } = await proposePromiseResult(context.engine, address, result);
    const names = { service: address.service, key: address.key, promise: address.name };
    if (existed) respond(context, res, stored, { kind: "already", names, source: context.source }, result);
    else respond(context, res, stored, { kind: "now" });
  });
}

/** Reads the result of a promise or awakeable from the body of a request. */
export function parsePromiseResultBody(
  { engine: { bodies } }: PromiseRouteDeps,
  verb: PromiseSettleAction,
  body: Uint8Array,
  check: BodyValidationOptions,
): MaybePromise<Result> {
  if (verb === "reject") {
    const read = bodies.runOrReject("readRejection", body, check.contentType);
    return andThen(read, (failure): Result => ({ kind: "failure", failure }));
  }
  const checked = bodies.runOrReject("checkValue", body, check, validationCost(body, check));
  return andThen(checked, (): Result => ({ kind: "value", value: body }));
}

function respond(
  { engine, source, onInternalError }: PromiseRouteDeps,
  res: HttpResponse,
  result: Result | undefined,
  report: PromiseResponseKind,
  input?: Result,
): void {
  const { values, ...results } = packPromiseResults(result, input);
  // A request that has settled the promise must not be rejected any more.
  const run = report.kind === "now" ? "run" : "runOrReject";
  catchErrors(
    () =>
      andThen(
        engine.bodies[run]("promiseResponse", values, { ...results, report }),
        ({ isConflict, json }) => {
          if (isConflict)
            sendProblem(res, toErrorBody(new HoldfastError("promise-already-completed"), source), [], json);
          else sendJsonText(res, 200, json, []);
        },
      ),
    (error) => sendError(res, error, source, onInternalError),
  );
}
