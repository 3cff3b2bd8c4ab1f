/** The HTTP operations on the durable promises of workflows: peek, resolve and reject. */

import { isDeepStrictEqual } from "node:util";

import {
  declaredPromises,
  objectKeyOf,
  type ObjectName,
  type ServiceRow,
  type Tables,
} from "@holdfast/engine";
import {
  closestName,
  HoldfastError,
  type CertainSchema,
  type ErrorSource,
  type HandlerManifest,
  type PromiseState,
  type Result,
  type SettlePromiseResponse,
} from "@holdfast/protocol";

import { decodeUtf8 } from "../base/strict-json.ts";
import type { EngineAccess } from "../engine/engine-access.ts";
import type { HttpRequest, HttpResponse } from "../http/exchange.ts";
import { sendError, sendJson } from "../http/response.ts";
import { findHandler, findService, requireKey, requirePublic } from "./addressing.ts";
import { checkInput } from "./input-check.ts";
import { refusalOf } from "./outcome.ts";
import { readRejection } from "./rejection.ts";

export type Verb = "resolve" | "reject";

export type PromiseAddress = ObjectName & { readonly name: string };

export type PromiseContext = {
  readonly engine: EngineAccess;
  readonly settings: { readonly keyBytesMax: number; readonly jsonDepthMax: number };
  readonly source: ErrorSource;
  readonly onDefect: (error: unknown) => void;
};

/**
 * Selects the workflows whose promises are accessible. "all" allows every workflow. "public" rejects requests for a private
 * workflow, and "hides-private" reports a private workflow as not found.
 */
export type PromiseReach = "all" | "public" | "hides-private";

/** Throws if the promise cannot exist. Returns the part of its payload's schema that the server can check. */
export function requirePromise(
  { engine, settings }: PromiseContext,
  address: PromiseAddress,
  reach: PromiseReach,
): CertainSchema | undefined {
  const { service, key } = address;
  const row = findService(engine.tables, service, reach === "hides-private");
  const run = requireRun(row);
  if (reach === "hides-private") findHandler(row, run.name, true);
  else if (reach === "public") requirePublic(row, run);
  requireKey(service, key, settings.keyBytesMax);
  return schemaOfPromise(engine.tables, address);
}

/** Like `requirePromise`, for a workflow that is known to exist. */
export function schemaOfPromise(tables: Tables, address: PromiseAddress): CertainSchema | undefined {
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
export function requireRun({ manifest }: ServiceRow): HandlerManifest {
  const run = manifest.handlers.find(({ kind }) => kind === "run");
  if (manifest.kind === "workflow" && run !== undefined) return run;
  const message = `"${manifest.name}" is not a workflow, so it has no promises`;
  throw new HoldfastError("promise-not-found", { service: manifest.name }, { message });
}

export function peekPromise(context: PromiseContext, res: HttpResponse, address: PromiseAddress): void {
  const object = context.engine.tables.objects.get(objectKeyOf(address));
  const result = object?.promises.get(address.name)?.result;
  context.engine.whenDurable(
    () => {
      sendJson(res, 200, promiseState(result));
    },
    (error) => {
      sendError(res, error, context.source, context.onDefect);
    },
  );
}

export function settlePromise(
  context: PromiseContext,
  req: HttpRequest,
  res: HttpResponse,
  promise: {
    readonly address: PromiseAddress;
    readonly certain: CertainSchema | undefined;
    readonly verb: Verb;
  },
  body: Uint8Array,
): void {
  const { address, certain, verb } = promise;
  const contentType = req.headers["content-type"];
  const what = { service: address.service, handler: address.name, promise: address.name };
  if (verb === "resolve") checkInput(body, contentType, { what, certain }, context.settings.jsonDepthMax);
  const result: Result =
    verb === "resolve"
      ? { kind: "value", value: body }
      : { kind: "failure", failure: readRejection(body, contentType) };
  context.engine.submit({ kind: "complete-promise", ...address, result }, (outcome) => {
    const present = outcome.ok ? (outcome.detail?.result ?? result) : undefined;
    if (present === undefined || !outcome.ok) {
      const error = refusalOf(outcome as typeof outcome & { ok: false }, { ...address });
      sendError(res, error, context.source, context.onDefect);
      return;
    }
    if (outcome.detail?.existed === true && !isSameResult(present, result)) {
      const error = alreadyCompleted(address, present);
      sendError(res, error, context.source, context.onDefect);
      return;
    }
    const settled = outcome.detail?.existed === true ? "already" : "now";
    const response: SettlePromiseResponse = { settled, ...promiseState(present) };
    sendJson(res, 200, response);
  });
}

export function promiseState(result: Result | undefined): PromiseState {
  if (result === undefined) return { status: "pending" };
  if (result.kind === "failure") {
    const { code, message } = result.failure;
    return { status: "rejected", failure: { code, message } };
  }
  const value = result.kind === "value" ? jsonOf(result.value) : undefined;
  return { status: "resolved", ...(value === undefined ? {} : { value }) };
}

function alreadyCompleted(address: PromiseAddress, present: Result): HoldfastError {
  return new HoldfastError("promise-already-completed", {
    service: address.service,
    key: address.key,
    promise: address.name,
    existing: promiseState(present),
  });
}

function isSameResult(a: Result, b: Result): boolean {
  return isDeepStrictEqual(promiseState(a), promiseState(b));
}

/** Parses the value as JSON, or returns it as a string if it is not JSON. */
function jsonOf(bytes: Uint8Array): unknown {
  const text = decodeUtf8(bytes) ?? "";
  if (text === "") return undefined;
  try {
    return JSON.parse(text);
  } catch {
    return text;
  }
}
