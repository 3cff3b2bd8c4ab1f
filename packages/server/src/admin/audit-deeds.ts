/** What a record of an operator does, in the words of the record of who did what. Call before the record is applied. */

import { deploymentAt, objectKeyOf, type LimitRule, type RecordBody, type Tables } from "@holdfast/engine";
import { formatAwakeableId, shortText, type Result } from "@holdfast/protocol";

import { iso } from "../base/shown-time.ts";
import type { Deed } from "./audit-log.ts";
import type { ActionRequest } from "./invocation-actions.ts";
import { targetText } from "./invocation-view.ts";

type Of<Kind> = Extract<RecordBody, { readonly kind: Kind }>;
type Part = string | false | undefined;

/** Bytes of a value that are kept. The record outlives the data that it is about. */
const VALUE_BYTES_MAX = 200;
const MESSAGE_LENGTH_MAX = 200;

const utf8 = new TextDecoder();

/** Undefined for what is no change by an operator. */
export function deedOf(tables: Tables, body: RecordBody): Deed | undefined {
  switch (body.kind) {
    case "cancel":
    case "kill":
    case "pause":
      return ofInvocation(tables, body.kind, body.id);
    case "resume":
      return { ...ofInvocation(tables, "resume", body.id), ...detail(movedTo(tables, body)) };
    case "restart":
      return ofRestart(tables, body);
    case "reschedule":
      return { ...ofInvocation(tables, "reschedule", body.id), ...detail(`to ${iso(body.startAt)}`) };
    case "purge":
      return ofInvocation(tables, body.journalOnly ? "purge journal" : "purge", body.id);
    case "complete-promise": {
      const target = `${body.service}/${body.key} ${body.name}`;
      return { action: `${verbOf(body.result)} promise`, target, ...settled(body.result, inScope(body)) };
    }
    case "signal": {
      const which = body.index === undefined ? body.name : formatAwakeableId(body.id, body.index);
      const deed = ofInvocation(tables, `${verbOf(body.result)} awakeable`, body.id);
      return { ...deed, ...settled(body.result, which) };
    }
    case "patch-state":
      return ofState(tables, body);
    case "invoke": {
      const when = body.startAt > 0 && `starts at ${iso(body.startAt)}`;
      const deed = { action: "send", target: targetText(body.target), invocationId: body.id };
      return { ...deed, ...detail(inScope(body.target), when) };
    }
    case "register-deployment":
    case "update-deployment":
    case "remove-deployment":
      return ofDeployment(tables, body);
    case "configure-service":
      return { action: "configure service", target: body.service, ...detail(...pairs(body.options)) };
    case "change-limit-rules":
      return ofLimits(tables, body);
    case "engine-started":
    case "attempt-messages":
    case "attempt-lost":
    case "timers-fired":
    case "expire":
    case "keep-documents":
      return undefined;
  }
}

/** The options of an action on many. */
export function orderDetail({ action: _action, at, ...options }: ActionRequest): Pick<Deed, "detail"> {
  return detail(at !== undefined && `to ${iso(at)}`, ...pairs(options));
}

function ofInvocation(tables: Tables, action: string, id: string): Deed {
  const row = tables.invocations.get(id);
  return { action, target: row === undefined ? id : targetText(row.target), invocationId: id };
}

function movedTo(tables: Tables, { id, deployment }: Of<"resume" | "restart">): Part {
  const before = tables.invocations.get(id)?.deployment;
  return deployment !== undefined && deployment !== before && `on ${deployment}`;
}

function ofRestart(tables: Tables, body: Of<"restart">): Deed {
  const { id, newId, fromCommand, result } = body;
  const kept =
    result === undefined
      ? fromCommand > 0 && `after command ${fromCommand}`
      : `with another result of command ${fromCommand}`;
  return {
    ...ofInvocation(tables, "restart", id),
    ...detail(`as ${newId}`, kept, movedTo(tables, body)),
    ...(result?.kind === "value" ? { value: beginningOf(result.value) } : {}),
  };
}

/** The record has the whole state, also what stays as it is. */
function ofState(tables: Tables, body: Of<"patch-state">): Deed {
  const before = tables.objects.get(objectKeyOf(body))?.state ?? new Map<string, Uint8Array>();
  const after = new Map(body.entries);
  const changed = body.entries.filter(([name, value]) => {
    const old = before.get(name);
    return old === undefined || Buffer.compare(old, value) !== 0;
  });
  const removed = [...before.keys()].filter((name) => !after.has(name));
  const values = changed.map(([name, value]) => `${name}=${beginningOf(value)}`);
  return {
    action: after.size === 0 ? "clear state" : "set state",
    target: `${body.service}/${body.key}`,
    ...detail(
      inScope(body),
      changed.length > 0 && `set ${changed.map(([name]) => name).join(", ")}`,
      removed.length > 0 && `removed ${removed.join(", ")}`,
    ),
    ...(values.length === 0 ? {} : { value: values.join(", ") }),
  };
}

/** Without the values of headers, which are secrets. */
function ofDeployment(
  tables: Tables,
  body: Of<"register-deployment" | "update-deployment" | "remove-deployment">,
): Deed | undefined {
  const before = tables.deployments.get(body.id)?.url;
  if (body.kind === "remove-deployment") {
    const action = body.force ? "remove deployment by force" : "remove deployment";
    return { action, target: `${body.id} ${before ?? ""}`.trimEnd() };
  }
  const names = Object.keys(body.headers);
  const headers = names.length > 0 && `headers ${names.join(", ")}`;
  if (body.kind === "update-deployment") {
    const moved = before !== body.url && `was at ${before}`;
    return { action: "change deployment", target: `${body.id} ${body.url}`, ...detail(moved, headers) };
  }
  if (body.dryRun) return undefined;
  const known = body.force ? deploymentAt(tables, body.url)?.id : undefined;
  const services = body.manifest.services.map(({ name }) => {
    const newest = tables.service(name)?.deployment;
    return newest === undefined || newest === known ? name : `${name} (was on ${newest})`;
  });
  return {
    action: "register deployment",
    target: body.url,
    ...detail(
      known !== undefined && `${known} again`,
      body.breaking && "breaking",
      `serves ${services.join(", ")}`,
      headers,
    ),
  };
}

function ofLimits({ limitRules }: Tables, { changes }: Of<"change-limit-rules">): Deed {
  const parts = changes.map(({ pattern, rule }) => {
    const before = limitRules.get(pattern);
    const told = [rule && ruleText(rule), before && `was ${ruleText(before)}`].filter(
      (text) => text !== undefined,
    );
    return `${changes.length > 1 ? `${pattern}: ` : ""}${told.join(", ")}`;
  });
  return {
    action: changes.every(({ rule }) => rule === undefined) ? "remove limit" : "set limit",
    target: changes.map(({ pattern }) => pattern).join(", "),
    ...detail(...parts),
  };
}

function ruleText({
  concurrency,
  disabled,
  description,
}: Pick<LimitRule, "concurrency" | "description" | "disabled">): string {
  const limit = concurrency === undefined ? "no limit" : `concurrency ${concurrency}`;
  return `${limit}${disabled ? " (disabled)" : ""}${description === "" ? "" : ` "${description}"`}`;
}

function verbOf({ kind }: Result): string {
  return kind === "failure" ? "reject" : "resolve";
}

function settled(result: Result, which: Part): Pick<Deed, "detail" | "value"> {
  return {
    ...detail(which, result.kind === "failure" && shortText(result.failure.message, MESSAGE_LENGTH_MAX)),
    ...(result.kind === "value" && result.value.length > 0 ? { value: beginningOf(result.value) } : {}),
  };
}

function inScope({ scope }: { readonly scope?: string }): Part {
  return scope !== undefined && `in scope ${scope}`;
}

function pairs(options: object): readonly string[] {
  return Object.entries(options).flatMap(([name, value]) =>
    value === undefined ? [] : `${name} ${JSON.stringify(value)}`,
  );
}

function beginningOf(value: Uint8Array): string {
  const text = utf8.decode(value.subarray(0, VALUE_BYTES_MAX));
  return value.length > VALUE_BYTES_MAX ? `${text}… (${value.length} bytes)` : text;
}

function detail(...parts: readonly Part[]): Pick<Deed, "detail"> {
  const text = parts.filter(Boolean).join("; ");
  return text === "" ? {} : { detail: text };
}
