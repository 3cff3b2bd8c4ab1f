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
  anyValue,
  boolean,
  count,
  type FieldParser,
  invalidRequest,
  readFields,
  required,
  text,
} from "../../../base/index.ts";
import { findHandler, findService } from "../../../ingress/index.ts";
import {
  ANY_RULE_VERSION,
  changeRules,
  DESCRIPTION_CHARACTERS_MAX,
  findRuleMismatch,
  gatherPartitions,
  newRuleWarning,
  pauseRule,
  requirePattern,
  requireRule,
  resumeRule,
  unmatchedRuleWarning,
} from "../../../runtime/index.ts";
import { READ_RULE_USAGE, ruleInfo } from "../../operations/limits/limit-rule-usage.ts";
import {
  jsonBody,
  queryCount,
  readQuery,
  type AdminResponse,
  type AdminExchange,
} from "../request-context.ts";

const VERSION_MAX = Number.MAX_SAFE_INTEGER;

export async function listLimitRules(exchange: AdminExchange): Promise<AdminResponse> {
  readQuery(exchange);
  const { tables } = exchange.engine;
  const all = await gatherPartitions(exchange.engine, READ_RULE_USAGE, undefined);
  const rules = [...tables.limitRules.values()].toSorted((a, b) => (a.pattern < b.pattern ? -1 : 1));
  const items = rules.map((rule): LimitRuleUse => {
    const parts = all.flatMap((uses) => uses.get(rule.pattern) ?? []);
    const sum = (name: "lanes" | "running" | "waiting") =>
      parts.reduce((total, part) => total + part[name], 0);
    const lanes = sum("lanes") + (parts.some(({ hasUnscoped }) => hasUnscoped) ? 1 : 0);
    const use = { lanes, running: sum("running"), waiting: sum("waiting") };
    return { ...ruleInfo(rule, unmatchedRuleWarning(tables, rule.pattern)), ...use };
  });
  return { body: { items } };
}

export async function putLimitRule(exchange: AdminExchange): Promise<AdminResponse> {
  readQuery(exchange);
  // `requireRule` validates the fields that accept any value here.
  const input = readFields(jsonBody(exchange), {
    pattern: patternField,
    handler: text,
    concurrency: count,
    rate: anyValue,
    burst: anyValue,
    weight: anyValue,
    unlimited: boolean,
    refuse: boolean,
    priority: anyValue,
    expireAfter: anyValue,
    debounce: anyValue,
    debounceMax: anyValue,
    singleton: anyValue,
    description: descriptionField,
    disabled: boolean,
    expectedVersion: count,
  });
  const name = readPattern(input);
  const change = {
    pattern: name,
    rule: requireRule(name, input as LimitRuleOptions),
    expectedVersion: input.expectedVersion ?? ANY_RULE_VERSION,
  };
  const [rule] = await changeRules(exchange.engine, [change]);
  if (rule === undefined) throw new Error("The rule was not found after it was set");
  return { body: ruleInfo(rule, newRuleWarning(exchange.engine.tables, name)) };
}

/** The pattern is in the query string, because "." and ".." are valid scopes but not valid path segments. */
export async function deleteLimitRule(exchange: AdminExchange): Promise<AdminResponse> {
  const input = readQuery(exchange, "pattern", "expectedVersion");
  const change = {
    pattern: patternField(required(input.pattern, "pattern"), "pattern"),
    rule: undefined,
    expectedVersion: queryCount(input.expectedVersion, "expectedVersion", ANY_RULE_VERSION, VERSION_MAX),
  };
  const [rule] = await changeRules(exchange.engine, [change]);
  if (rule === undefined) throw new HoldfastError("limit-rule-not-found", { pattern: change.pattern });
  return { body: ruleInfo(rule) };
}

export async function pauseLimitRule(exchange: AdminExchange): Promise<AdminResponse> {
  readQuery(exchange);
  const input = readFields(jsonBody(exchange), {
    pattern: patternField,
    handler: text,
    because: descriptionField,
    refuse: boolean,
  });
  const name = readPattern(input);
  const pause = { because: required(input.because, "because"), refuse: input.refuse ?? false };
  requireServed(exchange.engine.tables, name);
  return { body: ruleInfo(await pauseRule(exchange.engine, name, pause)) };
}

/** Rejects unknown names, because pausing a misspelled name would stop nothing. */
function requireServed(tables: Tables, name: string): void {
  const mismatch = findRuleMismatch(tables, name);
  if (mismatch === undefined) return;
  if (mismatch.kind === "no service") return void findService(tables, mismatch.name); // This throws an error with a hint.
  const { name: served, kind } = mismatch.service.manifest;
  if (mismatch.kind === "no keys")
    throw invalidRequest(`"${served}" is a plain service and has no keys`, { field: "pattern" });
  const { service, handler } = mismatch;
  if (kind === "service") findHandler(service, handler);
  const handlers = [...service.handlers.keys()];
  const hint = `Available handlers: ${handlers.join(", ")}. To specify a key, append "/*": ${served}/${handler}/*.`;
  throw new HoldfastError("handler-not-found", { service: served, handler, handlers }, { hint });
}

export async function resumeLimitRule(exchange: AdminExchange): Promise<AdminResponse> {
  readQuery(exchange);
  const rule = await resumeRule(
    exchange.engine,
    readPattern(readFields(jsonBody(exchange), { pattern: patternField, handler: text })),
  );
  return { body: (rule === undefined ? {} : { rule: ruleInfo(rule) }) satisfies ResumeResponse };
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
  const name = requirePattern(HANDLER_RULE_PREFIX + input.handler, "handler");
  if (input.pattern === undefined || normalizeLimitPattern(input.pattern) === name) return name;
  throw invalidRequest('specify either "pattern" or "handler", not both', { field: "handler" });
}

export const patternField: FieldParser<string> = (value, path) => requirePattern(text(value, path), path);

export const descriptionField: FieldParser<string> = (value, path) => {
  const input = text(value, path);
  if (input.length <= DESCRIPTION_CHARACTERS_MAX) return input;
  throw invalidRequest(`"${path}" is longer than ${DESCRIPTION_CHARACTERS_MAX} characters`, { field: path });
};
