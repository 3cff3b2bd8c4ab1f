/** Finds invocations by id, by idempotency key, or by workflow. */

import { NEXT_RUN_ID_PROMISE, latestWorkflowRun, type ObjectRef, newestContinuation } from "@holdfast/engine";
import { encodeValue, HoldfastError, parseInvocationId } from "@holdfast/protocol";

import { invalidRequest, oneOf, readFields, required, text } from "../base/index.ts";
import type { EngineAccess } from "../runtime/index.ts";
import { requireHandler, requireService, requireValidKey } from "./call-target.ts";
import { hidesPrivate, type IngressContext } from "./call.ts";
import { validateIdempotencyKey } from "./invoke-record.ts";
import { rejectionToError } from "./outcome-response.ts";
import { validateScope } from "./scopes.ts";

export type IdempotencyKeyTarget = {
  readonly service: string;
  readonly key: string | undefined;
  readonly handler: string;
  readonly idempotencyKey: string;
  readonly scope?: string;
};

/**
 * An invocation that a caller wants to look up. `missing` creates the error for an invocation that does not exist. The error
 * identifies the invocation in the same way as the request did.
 */
export type CallLookup = {
  readonly id: string;
  readonly missing: () => HoldfastError;
  /** For a workflow without a run, reserves the ID of its next run and resolves with it. */
  readonly reserve?: () => Promise<string>;
};

export function invocationLookupTarget(id: string): CallLookup {
  if (parseInvocationId(id) === undefined) {
    throw new HoldfastError("invocation-id-invalid", { invocationId: id.slice(0, 100) });
  }
  return { id, missing: () => new HoldfastError("invocation-not-found", { invocationId: id }) };
}

/** Finds a workflow's newest run for an HTTP or in-process client. Without a run, the ID is that of the first run. */
export function lookupWorkflowRun(engine: EngineAccess, workflow: ObjectRef, handler: string): CallLookup {
  const { service, key } = workflow;
  const known = latestWorkflowRun(engine.tables, workflow)?.id;
  const next = (): string => engine.invocationIdFor({ ...workflow, handler, isRun: true });
  const id = known ?? next();
  const missing = (): HoldfastError => {
    const { message, hint } = new HoldfastError("workflow-not-found", { service, key });
    return new HoldfastError("invocation-not-found", { invocationId: id }, { message, hint });
  };
  if (known !== undefined) return { id, missing };
  const reserve = async (): Promise<string> => {
    const result = { kind: "value", value: encodeValue(id) } as const;
    const record = { kind: "complete-promise", ...workflow, name: NEXT_RUN_ID_PROMISE, result } as const;
    const outcome = await engine.propose(record);
    const started = latestWorkflowRun(engine.tables, workflow)?.id;
    if (started === undefined && !outcome.ok) throw rejectionToError(outcome, { service, key });
    return started ?? next();
  };
  return { id, missing, reserve };
}

export function lookupByIdempotencyKey(context: IngressContext, target: IdempotencyKeyTarget): CallLookup {
  const row = requireService(context.engine.tables, target.service, hidesPrivate(context));
  const handler = requireHandler(row, target.handler, hidesPrivate(context));
  if (handler.kind === "run")
    throw new HoldfastError("idempotency-key-not-allowed", { service: target.service });
  validateIdempotencyKey(target.idempotencyKey, context.settings.idempotencyKeyBytesMax);
  const { service, key = "", idempotencyKey, scope } = target;
  if (handler.kind !== "plain") requireValidKey(service, key, context.settings.keyBytesMax);
  else if (key !== "")
    throw new HoldfastError("key-invalid", { service, reason: "a plain service does not accept a key" });
  const { principal } = context;
  const address = { service, handler: handler.name, key, idempotencyKey, principal, isRun: false };
  const id = context.engine.invocationIdFor({ ...address, scope });
  const missing = (): HoldfastError => {
    const called =
      handler.kind === "plain" ? `${service}/${handler.name}` : `${service}/${key}/${handler.name}`;
    const message = `"${called}" has not been called with idempotency key "${idempotencyKey}"`;
    const hint = "Check the key. Completed invocations are deleted after their retention period.";
    return new HoldfastError("invocation-not-found", { invocationId: id }, { message, hint });
  };
  const { tables } = context.engine;
  const holder = tables.invocations.get(id);
  return { id: holder === undefined ? id : newestContinuation(tables, holder).id, missing };
}

export function workflowLookupTarget(context: IngressContext, workflow: ObjectRef): CallLookup {
  const { service, key } = workflow;
  const row = requireService(context.engine.tables, service, hidesPrivate(context));
  const run = row.manifest.handlers.find(({ kind }) => kind === "run");
  if (run === undefined) {
    throw invalidRequest(`"${service}" is not a workflow`, { service });
  }
  requireHandler(row, run.name, hidesPrivate(context));
  requireValidKey(service, key, context.settings.keyBytesMax);
  return lookupWorkflowRun(context.engine, workflow, run.name);
}

/** Reads the body of `POST /restate/attach`, `/output` and `/lookup`. */
export function parseInvocationLookup(context: IngressContext, value: unknown): CallLookup {
  const input = readFields(value, {
    target: oneOf("invocation", "idempotentInvocation", "workflow"),
    invocationId: text,
    service: text,
    key: text,
    handler: text,
    idempotencyKey: text,
    workflowName: text,
    workflowKey: text,
    scope: text,
  });
  const scope = validateScope(input.scope);
  const expectOnly = (...names: readonly string[]): void => {
    const other = Object.keys(input).find((name) => name !== "target" && !names.includes(name));
    if (other !== undefined)
      throw invalidRequest(`"${other}" is not a field of the target "${input.target}"`);
  };
  switch (required(input.target, "target")) {
    case "invocation":
      expectOnly("invocationId");
      return invocationLookupTarget(required(input.invocationId, "invocationId"));
    case "workflow":
      expectOnly("workflowName", "workflowKey", "scope");
      return workflowLookupTarget(context, {
        service: required(input.workflowName, "workflowName"),
        key: required(input.workflowKey, "workflowKey"),
        ...scope,
      });
    case "idempotentInvocation":
      expectOnly("service", "key", "handler", "idempotencyKey", "scope");
      return lookupByIdempotencyKey(context, {
        service: required(input.service, "service"),
        key: input.key,
        handler: required(input.handler, "handler"),
        idempotencyKey: required(input.idempotencyKey, "idempotencyKey"),
        ...scope,
      });
  }
}
