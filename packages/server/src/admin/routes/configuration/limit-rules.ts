/**
 * The `/limits/rules` routes, which manage concurrency limits, rate limits and pauses. This file also contains the code that
 * is shared with the Restate-compatible routes.
 */

import type { Tables } from "@holdfast/engine";
import {
  HANDLER_RULE_PREFIX,
  HoldfastError,
  normalizeLimitPattern,
  type LimitRuleOptions,
  type LimitRuleUse,
  type ResumeResponse,
} from "@holdfast/protocol";

import {
  anyValueField,
  asBoolean,
  asCount,
  type FieldParser,
  invalidRequest,
  readFields,
  required,
  text,
} from "../../../base/index.ts";
import { requireHandler, requireService } from "../../../ingress/index.ts";
import {
  ANY_RULE_VERSION,
  changeRules,
  RULE_DESCRIPTION_LENGTH_MAX,
  unmatchedRuleReason,
  gatherFromPartitions,
  newRuleWarning,
  setPauseRule,
  requireLimitPattern,
  validateLimitRule,
  liftPauseRule,
  unmatchedRuleWarning,
} from "../../../runtime/index.ts";
import { READ_LIMIT_RULE_USAGE_RPC, toLimitRuleInfo } from "../../operations/limits/limit-rule-usage.ts";
import {
  jsonBody,
  countParam,
  readQuery,
  type AdminResponse,
  type AdminRequest,
} from "../request-context.ts";

const VERSION_MAX = Number.MAX_SAFE_INTEGER;

export async function listLimitRules(exchange: AdminRequest): Promise<AdminResponse> {
  readQuery(exchange);
  const { tables } = exchange.engine;
  const all = await gatherFromPartitions(exchange.engine, READ_LIMIT_RULE_USAGE_RPC, undefined);
  const rules = [...tables.limitRules.values()].toSorted((a, b) => (a.pattern < b.pattern ? -1 : 1));
  const items = rules.map((rule): LimitRuleUse => {
    const parts = all.flatMap((uses) => uses.get(rule.pattern) ?? []);
    const sum = (name: "lanes" | "running" | "waiting" | "inFlightCount") =>
      parts.reduce((total, part) => total + (part[name] ?? 0), 0);
    const lanes = sum("lanes") + (parts.some(({ hasUnscoped }) => hasUnscoped) ? 1 : 0);
    const use = { lanes, running: sum("running"), waiting: sum("waiting") };
    const slots = rule.inFlight === undefined ? {} : { inFlightCount: sum("inFlightCount") };
    return { ...toLimitRuleInfo(rule, unmatchedRuleWarning(tables, rule.pattern)), ...use, ...slots };
  });
  return { body: { items } };
}

export async function putLimitRule(exchange: AdminRequest): Promise<AdminResponse> {
  readQuery(exchange);
  // `validateLimitRule` validates the fields that accept any value here.
  const input = readFields(jsonBody(exchange), {
    pattern: limitPatternField,
    handler: text,
    concurrency: asCount,
    inFlight: anyValueField,
    rate: anyValueField,
    burst: anyValueField,
    weight: anyValueField,
    unlimited: asBoolean,
    refuse: asBoolean,
    priority: anyValueField,
    expireAfter: anyValueField,
    debounce: anyValueField,
    debounceMax: anyValueField,
    singleton: anyValueField,
    description: parseRuleDescription,
    disabled: asBoolean,
    expectedVersion: asCount,
  });
  const name = readPattern(input);
  const change = {
    pattern: name,
    rule: validateLimitRule(name, input as LimitRuleOptions),
    expectedVersion: input.expectedVersion ?? ANY_RULE_VERSION,
  };
  const [rule] = await changeRules(exchange.engine, [change]);
  if (rule === undefined) throw new Error("The rule was not found after it was set");
  return { body: toLimitRuleInfo(rule, newRuleWarning(exchange.engine.tables, name)) };
}

/** The pattern is in the query string, because "." and ".." are valid scopes but not valid path segments. */
export async function deleteLimitRule(exchange: AdminRequest): Promise<AdminResponse> {
  const input = readQuery(exchange, "pattern", "expectedVersion");
  const change = {
    pattern: limitPatternField(required(input.pattern, "pattern"), "pattern"),
    rule: undefined,
    expectedVersion: countParam(input.expectedVersion, "expectedVersion", ANY_RULE_VERSION, VERSION_MAX),
  };
  const [rule] = await changeRules(exchange.engine, [change]);
  if (rule === undefined) throw new HoldfastError("limit-rule-not-found", { pattern: change.pattern });
  return { body: toLimitRuleInfo(rule) };
}

export async function pauseLimitRuleRoute(exchange: AdminRequest): Promise<AdminResponse> {
  readQuery(exchange);
  const input = readFields(jsonBody(exchange), {
    pattern: limitPatternField,
    handler: text,
    because: parseRuleDescription,
    refuse: asBoolean,
  });
  const name = readPattern(input);
  const pause = { because: required(input.because, "because"), refuse: input.refuse ?? false };
  requireServed(exchange.engine.tables, name);
  return { body: toLimitRuleInfo(await setPauseRule(exchange.engine, name, pause)) };
}

/** Rejects unknown names, because pausing a misspelled name would stop nothing. */
function requireServed(tables: Tables, name: string): void {
  const mismatch = unmatchedRuleReason(tables, name);
  if (mismatch === undefined) return;
  if (mismatch.kind === "no service") return void requireService(tables, mismatch.name); // This throws an error with a hint.
  const { name: served, kind } = mismatch.service.manifest;
  if (mismatch.kind === "no keys")
    throw invalidRequest(`"${served}" is a plain service and has no keys`, { field: "pattern" });
  const { service, handler } = mismatch;
  if (kind === "service") requireHandler(service, handler);
  const handlers = [...service.handlers.keys()];
  const hint = `Available handlers: ${handlers.join(", ")}. To specify a key, append "/*": ${served}/${handler}/*.`;
  throw new HoldfastError("handler-not-found", { service: served, handler, handlers }, { hint });
}

export async function resumeLimitRuleRoute(exchange: AdminRequest): Promise<AdminResponse> {
  readQuery(exchange);
  const rule = await liftPauseRule(
    exchange.engine,
    readPattern(readFields(jsonBody(exchange), { pattern: limitPatternField, handler: text })),
  );
  return { body: (rule === undefined ? {} : { rule: toLimitRuleInfo(rule) }) satisfies ResumeResponse };
}

/**
 * Returns the rule's pattern from either `pattern` or `handler`. Both may be given if they agree, because a rule returned by
 * the API contains both.
 */
function readPattern(input: {
  readonly pattern?: string | undefined;
  readonly handler?: string | undefined;
}): string {
  if (input.handler === undefined) return required(input.pattern, "pattern");
  const name = requireLimitPattern(HANDLER_RULE_PREFIX + input.handler, "handler");
  if (input.pattern === undefined || normalizeLimitPattern(input.pattern) === name) return name;
  throw invalidRequest('specify either "pattern" or "handler", not both', { field: "handler" });
}

export const limitPatternField: FieldParser<string> = (value, path) =>
  requireLimitPattern(text(value, path), path);

export const parseRuleDescription: FieldParser<string> = (value, path) => {
  const input = text(value, path);
  if (input.length <= RULE_DESCRIPTION_LENGTH_MAX) return input;
  throw invalidRequest(`"${path}" is longer than ${RULE_DESCRIPTION_LENGTH_MAX} characters`, { field: path });
};
