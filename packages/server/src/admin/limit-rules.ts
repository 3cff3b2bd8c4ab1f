/**
 * The `/limits/rules` routes, which manage concurrency limits, rate limits and pauses. This file also contains the code that
 * is shared with the Restate-compatible routes.
 */

import type { Tables } from "@holdfast/engine";
import {
  HANDLER_RULE,
  HoldfastError,
  limitPatternOf,
  type LimitRuleOptions,
  type LimitRuleUse,
  type ResumeResponse,
} from "@holdfast/protocol";

import {
  ANY_VERSION,
  changeRules,
  DESCRIPTION_CHARACTERS_MAX,
  pauseRule,
  requirePattern,
  requireRule,
  resumeRule,
} from "../engine/limit-rule-changes.ts";
import { mismatchOf, newRuleWarning, unmatchedRuleWarning } from "../engine/limit-rule-warning.ts";
import { gather } from "../engine/partition-calls.ts";
import { boolean, count, invalid, readFields, required, text, type Field } from "../http/json-request.ts";
import { findHandler, findService } from "../ingress/addressing.ts";
import { jsonOf, queryCount, readQuery, type AdminAnswer, type AdminExchange } from "./exchange.ts";
import { RULE_USES, ruleInfo } from "./limit-rule-usage.ts";

const VERSION_MAX = Number.MAX_SAFE_INTEGER;

export async function listLimitRules(exchange: AdminExchange): Promise<AdminAnswer> {
  readQuery(exchange);
  const { tables } = exchange.engine;
  const all = await gather(exchange.engine, RULE_USES, undefined);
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

/** Accepts any value. `requireRule` validates these fields. */
const anything: Field<unknown> = (value) => value;

export async function putLimitRule(exchange: AdminExchange): Promise<AdminAnswer> {
  readQuery(exchange);
  const given = readFields(jsonOf(exchange), {
    pattern,
    handler: text,
    concurrency: count,
    rate: anything,
    burst: anything,
    weight: anything,
    unlimited: boolean,
    refuse: boolean,
    priority: anything,
    expireAfter: anything,
    debounce: anything,
    debounceMax: anything,
    singleton: anything,
    description,
    disabled: boolean,
    expectedVersion: count,
  });
  const name = nameIn(given);
  const change = {
    pattern: name,
    rule: requireRule(name, given as LimitRuleOptions),
    expectedVersion: given.expectedVersion ?? ANY_VERSION,
  };
  const [rule] = await changeRules(exchange.engine, [change]);
  if (rule === undefined) throw new Error("The rule was not found after it was set");
  return { body: ruleInfo(rule, newRuleWarning(exchange.engine.tables, name)) };
}

/** The pattern is in the query string, because "." and ".." are valid scopes but not valid path segments. */
export async function deleteLimitRule(exchange: AdminExchange): Promise<AdminAnswer> {
  const given = readQuery(exchange, "pattern", "expectedVersion");
  const change = {
    pattern: pattern(required(given.pattern, "pattern"), "pattern"),
    rule: undefined,
    expectedVersion: queryCount(given.expectedVersion, "expectedVersion", ANY_VERSION, VERSION_MAX),
  };
  const [rule] = await changeRules(exchange.engine, [change]);
  if (rule === undefined) throw new HoldfastError("limit-rule-not-found", { pattern: change.pattern });
  return { body: ruleInfo(rule) };
}

export async function pauseLimitRule(exchange: AdminExchange): Promise<AdminAnswer> {
  readQuery(exchange);
  const given = readFields(jsonOf(exchange), {
    pattern,
    handler: text,
    because: description,
    refuse: boolean,
  });
  const name = nameIn(given);
  const pause = { because: required(given.because, "because"), refuse: given.refuse ?? false };
  requireServed(exchange.engine.tables, name);
  return { body: ruleInfo(await pauseRule(exchange.engine, name, pause)) };
}

/** Rejects unknown names, because pausing a misspelled name would stop nothing. */
function requireServed(tables: Tables, name: string): void {
  const mismatch = mismatchOf(tables, name);
  if (mismatch === undefined) return;
  if (mismatch.kind === "no service") return void findService(tables, mismatch.name); // This throws an error with a hint.
  const { name: served, kind } = mismatch.service.manifest;
  if (mismatch.kind === "no keys")
    throw invalid(`"${served}" is a plain service and has no keys`, { field: "pattern" });
  const { service, handler } = mismatch;
  if (kind === "service") findHandler(service, handler);
  const handlers = [...service.handlers.keys()];
  const hint = `Available handlers: ${handlers.join(", ")}. To specify a key, append "/*": ${served}/${handler}/*.`;
  throw new HoldfastError("handler-not-found", { service: served, handler, handlers }, { hint });
}

export async function resumeLimitRule(exchange: AdminExchange): Promise<AdminAnswer> {
  readQuery(exchange);
  const rule = await resumeRule(
    exchange.engine,
    nameIn(readFields(jsonOf(exchange), { pattern, handler: text })),
  );
  return { body: (rule === undefined ? {} : { rule: ruleInfo(rule) }) satisfies ResumeResponse };
}

/**
 * Returns the rule's pattern from either `pattern` or `handler`. Both may be given if they agree, because a rule returned by
 * the API contains both.
 */
function nameIn(given: {
  readonly pattern?: string | undefined;
  readonly handler?: string | undefined;
}): string {
  if (given.handler === undefined) return required(given.pattern, "pattern");
  const name = requirePattern(HANDLER_RULE + given.handler, "handler");
  if (given.pattern === undefined || limitPatternOf(given.pattern) === name) return name;
  throw invalid('specify either "pattern" or "handler", not both', { field: "handler" });
}

export const pattern: Field<string> = (value, path) => requirePattern(text(value, path), path);

export const description: Field<string> = (value, path) => {
  const given = text(value, path);
  if (given.length <= DESCRIPTION_CHARACTERS_MAX) return given;
  throw invalid(`"${path}" is longer than ${DESCRIPTION_CHARACTERS_MAX} characters`, { field: path });
};
