/** Describes an operator's record for the audit log. Call this before the record is applied. */

import {
  ACTION_RECORDS,
  operatorRecordFields,
  findBreakingChanges,
  findDeploymentByUrl,
  toObjectRowKey,
  splitStreamKey,
  type ActionFieldTypes,
  type OperatorRecord,
  type LimitRuleContent,
  type RecordBody,
  type Tables,
} from "@holdfast/engine";
import {
  toRuleOptions,
  formatLimitRule,
  formatAwakeableId,
  formatDuration,
  truncateText,
  type RepairAnswers,
  type RepairSelection,
  type Result,
} from "@holdfast/protocol";

import { toIso } from "../../../base/index.ts";
import { targetText } from "../../../runtime/index.ts";
import type { ActionRequest } from "../invocations/action-request.ts";
import type { AuditActionFields } from "./audit-log.ts";

type RecordOfKind<Kind> = Extract<RecordBody, { readonly kind: Kind }>;
type Part = string | false | undefined;

/** The number of bytes of a value that are kept. The limit is low, because the audit log outlives the data that it describes. */
const VALUE_BYTES_MAX = 200;
const STATE_NAMES_MAX = 250;
const MESSAGE_LENGTH_MAX = 200;

const EDITED_INPUT = "with an edited input";

const utf8 = new TextDecoder();

/** Returns undefined for a record that is not an operator's change. */
export function toAuditActionFields(tables: Tables, body: RecordBody): AuditActionFields | undefined {
  switch (body.kind) {
    case "restart":
      return restartEntry(tables, body);
    case "restart-slice": {
      const root = body.part === undefined ? body.restarts.at(-1) : undefined;
      return root && restartEntry(tables, root.record);
    }
    case "purge":
      return invocationEntry(tables, body.journalOnly ? "purge journal" : "purge", body.id);
    case "complete-promise": {
      const target = `${body.service}/${body.key} ${body.name}`;
      return { action: `${verbOf(body.result)} promise`, target, ...settled(body.result, inScope(body)) };
    }
    case "signal": {
      const which = body.index === undefined ? body.name : formatAwakeableId(body.id, body.index);
      const described = invocationEntry(tables, `${verbOf(body.result)} awakeable`, body.id);
      return { ...described, ...settled(body.result, which) };
    }
    case "patch-state":
      return stateEntry(tables, body);
    case "trim-streams":
      return body.cause === "operator" ? streamsEntry(tables, body) : undefined;
    case "invoke":
      return sendEntry(body);
    case "register-deployment":
    case "update-deployment":
    case "remove-deployment":
      return deploymentEntry(tables, body);
    case "configure-service":
      return { action: "configure service", target: body.service, ...detail(...pairs(body.options)) };
    case "retire-service":
      return { action: body.isRetired ? "retire service" : "reinstate service", target: body.service };
    case "set-tag-paths":
      return tagsEntry(body);
    case "change-limit-rules":
      return limitsEntry(tables, body);
    case "move":
      return {
        ...invocationEntry(tables, "move", body.id),
        ...detail(movedTo(tables, body.id, body.deployment)),
      };
    case "answer-event-question":
      return eventAnswerEntry(tables, body);
    case "change-schedule":
      return scheduleEntry(body);
    case "schedules-due":
    case "engine-started":
    case "attempt-messages":
    case "attempt-lost":
    case "timers-fired":
    case "expire":
    case "emit-event":
    case "delete-events":
    case "redeliver-event":
    case "forget-events":
    case "drop-empty-objects":
    case "failure-receipt":
    case "break-deadlock":
    case "keep-documents":
    case "receive":
    case "set-placement":
    case "count-running":
    case "count-in-flight":
      return undefined;
    default:
      return actionEntry(tables, body);
  }
}

function sendEntry(body: Extract<RecordBody, { kind: "invoke" }>): AuditActionFields {
  const when = body.startAt > 0 && `starts at ${toIso(body.startAt)}`;
  const described = { action: "send", target: targetText(body.target), invocationId: body.id };
  return { ...described, ...detail(inScope(body.target), when) };
}

function eventAnswerEntry(
  tables: Tables,
  { id, event, answer }: Extract<RecordBody, { kind: "answer-event-question" }>,
): AuditActionFields {
  return { ...invocationEntry(tables, "resume", id), ...detail(`${answer} received event ${event}`) };
}

export function describeBulkOptions({
  action: _action,
  at,
  patch,
  result,
  ...options
}: ActionRequest): Pick<AuditActionFields, "detail" | "value"> {
  const edited = result !== undefined && "step" in result && `with an edited result for ${result.step}`;
  const values = [patch, result?.value].flatMap((each) => (each === undefined ? [] : JSON.stringify(each)));
  return {
    ...detail(at !== undefined && `to ${toIso(at)}`, ...pairs(options), edited, patch && EDITED_INPUT),
    ...(values.length === 0 ? {} : { value: valuePrefix(Buffer.from(values.join(", "))) }),
  };
}

export function describeRepair(repair: {
  readonly selection: RepairSelection;
  readonly answers: RepairAnswers;
}): AuditActionFields {
  const target = Object.entries(repair.selection).map(([name, value]) => `${name} ${String(value)}`);
  const answers = Object.entries(repair.answers).map(([question, answer]) => `${question}=${answer}`);
  return { action: "repair", target: target.join(", "), ...detail(...answers) };
}

function invocationEntry(tables: Tables, action: string, id: string): AuditActionFields {
  const row = tables.invocations.get(id);
  return { action, target: row === undefined ? id : targetText(row.target), invocationId: id };
}

function actionEntry(tables: Tables, body: OperatorRecord): AuditActionFields {
  const { id } = body;
  const fields = operatorRecordFields(body);
  const formatters: {
    readonly [Type in keyof ActionFieldTypes]: (value: ActionFieldTypes[Type], name: string) => Part;
  } = {
    text: (value, name) => `${name} ${value}`,
    flag: (value, name) => value && name.replace(/[A-Z]/g, (letter) => ` ${letter.toLowerCase()}`),
    count: (value, name) => `${name} ${value}`,
    time: (value) => `to ${toIso(value)}`,
    duration: (value) => formatDuration(value),
    deployment: (value) => movedTo(tables, id, value),
    completion: (value) => tables.invocations.get(id)?.open.get(value)?.detail,
    outcome: (value) => value,
    // Omit the result, because the detail is shown to viewers and written to the server's log.
    result: () => undefined,
  };
  const result = fields.find(({ type }) => type === "result")?.value as Result | undefined;
  return {
    ...invocationEntry(tables, ACTION_RECORDS[body.kind].action, id),
    ...detail(
      ...fields.map(({ type, name, value }) => formatters[type](value as never, name)),
      body.kind === "complete-step" && body.result.kind === "failure" && "skipped",
    ),
    ...(result?.kind === "value" ? { value: valuePrefix(result.value) } : {}),
  };
}

function movedTo(tables: Tables, id: string, deployment: string | undefined): Part {
  const before = tables.invocations.get(id)?.deployment;
  return deployment !== undefined && deployment !== before && `on ${deployment}`;
}

function restartEntry(tables: Tables, body: RecordOfKind<"restart">): AuditActionFields {
  const { id, newId, fromCommand, result } = body;
  const kept =
    result === undefined
      ? fromCommand > 0 && `after command ${fromCommand}`
      : `with an edited result for command ${fromCommand}`;
  return {
    ...invocationEntry(tables, "restart", id),
    ...detail(`as ${newId}`, kept, body.input && EDITED_INPUT, movedTo(tables, id, body.deployment)),
    ...(result?.kind === "value" ? { value: valuePrefix(result.value) } : {}),
  };
}

/** Describes a state edit. The record contains the whole state, so it is compared with the current state to find the changes. */
function stateEntry(tables: Tables, body: RecordOfKind<"patch-state">): AuditActionFields {
  const before = tables.objects.get(toObjectRowKey(body))?.state ?? new Map<string, Uint8Array>();
  // An audit entry has room for only the first names, so the rest of a large state is not compared.
  const changed: Array<readonly [string, Uint8Array]> = [];
  // A patch keeps the order of the names, so most of them match without a lookup.
  const inOrder = before.entries();
  let expected = inOrder.next().value;
  const after = body.prebuilt ?? new Map(body.entries);
  const removed: string[] = [];
  const skipRemoved = (name?: string): void => {
    for (; expected !== undefined && expected[0] !== name; expected = inOrder.next().value)
      if (removed.length < STATE_NAMES_MAX && !after.has(expected[0])) removed.push(expected[0]);
  };
  for (const [name, value] of body.entries) {
    skipRemoved(name);
    const old = expected?.[1] ?? before.get(name);
    expected = inOrder.next().value;
    const isSame = old === value || (old !== undefined && Buffer.compare(old, value) === 0);
    if (!isSame && changed.push([name, value]) === STATE_NAMES_MAX) break;
  }
  if (changed.length < STATE_NAMES_MAX) skipRemoved();
  const isListOnly = body.removedLists !== undefined && changed.length + removed.length === 0;
  const values = changed.map(([name, value]) => `${name}=${valuePrefix(value)}`);
  return {
    action: isListOnly ? "delete list" : body.entries.length === 0 ? "clear state" : "set state",
    target: `${body.service}/${body.key}`,
    ...detail(
      inScope(body),
      changed.length > 0 && `set ${changed.map(([name]) => name).join(", ")}`,
      removed.length > 0 && `removed ${removed.join(", ")}`,
      body.clearsLists === true && "deleted its lists",
      body.removedLists && `deleted the list ${body.removedLists.join(", ")}`,
    ),
    ...(values.length === 0 ? {} : { value: values.join(", ") }),
  };
}

function streamsEntry({ sequences }: Tables, { keys }: RecordOfKind<"trim-streams">): AuditActionFields {
  const streams = keys.filter((key) => (sequences.streams.get(key)?.bytes ?? 0) > 0).map(splitStreamKey);
  const [only, other] = streams;
  if (only !== undefined && other === undefined)
    return { action: "delete stream", target: only.name, ...detail(inScope(only)) };
  const names = streams.map(({ name, scope }) => (scope === undefined ? name : `${name} in scope ${scope}`));
  return { action: "delete streams", target: `${streams.length} streams`, ...detail(names.join(", ")) };
}

/** Omits header values, which are secrets. */
function deploymentEntry(
  tables: Tables,
  body: RecordOfKind<"register-deployment" | "update-deployment" | "remove-deployment">,
): AuditActionFields | undefined {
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
  const breaks = findBreakingChanges(tables, body);
  const known = body.force ? findDeploymentByUrl(tables, body.url)?.id : undefined;
  const services = body.manifest.services.map(({ name }) => {
    const newest = tables.service(name)?.deployment;
    return newest === undefined || newest === known ? name : `${name} (was on ${newest})`;
  });
  return {
    action: "register deployment",
    target: body.url,
    ...detail(
      known !== undefined && `re-registered ${known}`,
      body.breaking && (breaks.length === 0 ? "breaking" : `breaking (${breaks.join("; ")})`),
      `serves ${services.join(", ")}`,
      headers,
    ),
  };
}

function tagsEntry({ service, handler, paths }: RecordOfKind<"set-tag-paths">): AuditActionFields {
  const entries = Object.entries(paths);
  return {
    action: entries.every(([, path]) => path === null) ? "remove tags" : "set tags",
    target: handler === undefined ? service : `${service}/${handler}`,
    ...detail(...entries.map(([name, path]) => (path === null ? name : `${name}=${path}`))),
  };
}

function limitsEntry(
  { limitRules }: Tables,
  { changes }: RecordOfKind<"change-limit-rules">,
): AuditActionFields {
  const parts = changes.map(({ pattern, rule }) => {
    const before = limitRules.get(pattern);
    const described = [rule && describeRule(rule), before && `was ${describeRule(before)}`].filter(
      (text) => text !== undefined,
    );
    return `${changes.length > 1 ? `${pattern}: ` : ""}${described.join(", ")}`;
  });
  const isPause = changes.every(({ rule }) => rule?.concurrency === 0);
  const isResume = changes.every(({ pattern }) => limitRules.get(pattern)?.concurrency === 0);
  const change = changes.every(({ rule }) => rule === undefined) ? "remove limit" : "set limit";
  return {
    action: isPause === isResume ? change : isPause ? "pause calls" : "resume calls",
    target: changes.map(({ pattern }) => pattern).join(", "),
    ...detail(...parts),
  };
}

function describeRule(rule: LimitRuleContent): string {
  const { disabled, description } = rule;
  const { concurrency, ...others } = toRuleOptions(rule);
  const parts = [
    ...(concurrency === undefined || concurrency === 0 ? [] : [`concurrency ${concurrency}`]),
    ...(concurrency === 0
      ? [formatLimitRule({ ...others, concurrency })]
      : Object.keys(others).length > 0
        ? [formatLimitRule(others)]
        : []),
  ];
  const limit = parts.length === 0 ? "no limit" : parts.join(", ");
  return `${limit}${disabled ? " (disabled)" : ""}${description === "" ? "" : ` "${description}"`}`;
}

function scheduleEntry({ name, change }: RecordOfKind<"change-schedule">): AuditActionFields {
  const described = { action: `${change.op} schedule`, target: name };
  switch (change.op) {
    case "create":
    case "update": {
      const { input, ...rest } = change.op === "create" ? change.settings : change.set;
      const unset = change.op === "update" && change.unset.length > 0 && `unset ${change.unset.join(", ")}`;
      const value = input === undefined ? {} : { value: valuePrefix(Buffer.from(JSON.stringify(input))) };
      return { ...described, ...detail(...pairs(rest), unset), ...value };
    }
    case "pause":
      return { ...described, ...detail(change.reason) };
    case "backfill": {
      const [first = 0, last = 0] = [change.times[0]?.due, change.times.at(-1)?.due];
      return {
        ...described,
        ...detail(
          `${change.times.length} ${change.times.length === 1 ? "occurrence" : "occurrences"} from ${toIso(first)} to ${toIso(last)}`,
        ),
      };
    }
    case "run":
    case "resume":
    case "delete":
    case "purge":
      return described;
  }
}

function verbOf({ kind }: Result): string {
  return kind === "failure" ? "reject" : "resolve";
}

function settled(result: Result, which: Part): Pick<AuditActionFields, "detail" | "value"> {
  return {
    ...detail(which, result.kind === "failure" && truncateText(result.failure.message, MESSAGE_LENGTH_MAX)),
    ...(result.kind === "value" && result.value.length > 0 ? { value: valuePrefix(result.value) } : {}),
  };
}

function inScope({ scope }: { readonly scope?: string | undefined }): Part {
  return scope !== undefined && `in scope ${scope}`;
}

function pairs(options: object): readonly string[] {
  return Object.entries(options).flatMap(([name, value]) =>
    value === undefined ? [] : `${name} ${JSON.stringify(value)}`,
  );
}

function valuePrefix(value: Uint8Array): string {
  const text = utf8.decode(value.subarray(0, VALUE_BYTES_MAX));
  return value.length > VALUE_BYTES_MAX ? `${text}… (${value.length} bytes)` : text;
}

function detail(...parts: readonly Part[]): Pick<AuditActionFields, "detail"> {
  const text = parts.filter(Boolean).join("; ");
  return text === "" ? {} : { detail: text };
}
