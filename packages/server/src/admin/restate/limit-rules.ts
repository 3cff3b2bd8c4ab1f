/** The `/limits/rules` routes of Restate's admin API. Each request can change several rules atomically. */

import type { LimitRule, LimitRuleChange } from "@holdfast/engine";
import { CONCURRENCY_MAX } from "@holdfast/protocol";

import { ANY_VERSION, changeRules } from "../../engine/limit-rule-changes.ts";
import {
  boolean,
  count,
  invalid,
  oneOf,
  required,
  type Field,
  type FieldsOf,
  known,
} from "../../http/json-request.ts";
import { jsonOf, type AdminRoute } from "../exchange.ts";
import { description, pattern, putLimitRule } from "../limit-rules.ts";
import { asAdminRoute, type RestateAnswer, type RestateExchange } from "./exchange.ts";
import { readItems } from "./request.ts";

const NO_RULE = 0;

const concurrency: Field<number> = (value, path) => {
  const limit = count(value, path);
  if (limit >= 1 && limit <= CONCURRENCY_MAX) return limit;
  throw invalid(`"${path}" must be an integer between 1 and ${CONCURRENCY_MAX}`, { field: path });
};

const version: Field<number> = (value, path) => {
  const given = count(value, path);
  if (given > 0) return given;
  throw invalid(`"${path}" must be a positive integer`, { field: path });
};

const RULE_FIELDS = {
  pattern,
  limits: known({ concurrency }),
  description,
  disabled: boolean,
  precondition: known({ type: oneOf("none", "matches", "does_not_exist"), version }),
};

export async function upsertRules(exchange: RestateExchange): Promise<RestateAnswer> {
  const changes = readItems(exchange, RULE_FIELDS, changeOf);
  if (changes.length === 0) return { body: [] };
  const rules = await changeRules(exchange.engine, changes);
  // If the request contains the same pattern twice, the last rule wins and is returned for both items.
  const now = new Map(rules.map((rule) => [rule.pattern, shown(rule)]));
  return { body: changes.map((change) => now.get(change.pattern)) };
}

export async function deleteRules(exchange: RestateExchange): Promise<RestateAnswer> {
  const changes = readItems(exchange, { pattern, expected_version: version }, (given, path) => ({
    pattern: required(given.pattern, `${path}.pattern`),
    rule: undefined,
    expectedVersion: given.expected_version ?? ANY_VERSION,
  }));
  if (changes.length === 0) return { body: [] };
  const removed = await changeRules(exchange.engine, changes);
  return { body: removed.map((rule) => rule.pattern) };
}

const asRestates = asAdminRoute(upsertRules);

/** `PUT /limits/rules` without a version in the path. Holdfast's API takes one rule, and Restate's takes a list. */
export const putRulesInEitherForm: AdminRoute = (exchange) =>
  Array.isArray(jsonOf(exchange)) ? asRestates(exchange) : putLimitRule(exchange);

function changeOf(given: FieldsOf<typeof RULE_FIELDS>, path: string): LimitRuleChange {
  return {
    pattern: required(given.pattern, `${path}.pattern`),
    rule: {
      concurrency: given.limits?.concurrency,
      description: given.description ?? "",
      disabled: given.disabled ?? false,
    },
    expectedVersion: expectedVersion(given.precondition, `${path}.precondition`),
  };
}

function expectedVersion(given: FieldsOf<typeof RULE_FIELDS>["precondition"], path: string): number {
  if (given === undefined) return ANY_VERSION;
  switch (required(given.type, `${path}.type`)) {
    case "none":
      return ANY_VERSION;
    case "does_not_exist":
      return NO_RULE;
    case "matches":
      return required(given.version, `${path}.version`);
  }
}

function shown(rule: LimitRule): object {
  return {
    pattern: rule.pattern,
    limits: rule.concurrency === undefined ? {} : { concurrency: rule.concurrency },
    ...(rule.description === "" ? {} : { description: rule.description }),
    disabled: rule.disabled,
    version: rule.version,
    last_modified_millis_since_epoch: rule.modifiedAt,
  };
}
