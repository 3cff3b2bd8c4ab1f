/** The `/limits/rules` routes of Restate's admin API. Each request can change several rules atomically. */

import type { LimitRule, LimitRuleChange } from "@holdfast/engine";
import { CONCURRENCY_MAX } from "@holdfast/protocol";

import {
  asBoolean,
  asCount,
  invalidRequest,
  oneOf,
  required,
  type FieldParser,
  type ParsedFields,
  looseObjectOf,
} from "../../base/index.ts";
import { ANY_RULE_VERSION, changeRules } from "../../runtime/index.ts";
import {
  parseRuleDescription,
  limitPatternField,
  putLimitRule,
} from "../routes/configuration/limit-rules.ts";
import { jsonBody, type AdminRoute } from "../routes/request-context.ts";
import { asAdminRoute, readBodyList, type RestateRequest, type RestateResponse } from "./request-context.ts";

const NO_RULE = 0;

const concurrency: FieldParser<number> = (value, path) => {
  const limit = asCount(value, path);
  if (limit >= 1 && limit <= CONCURRENCY_MAX) return limit;
  throw invalidRequest(`"${path}" must be an integer between 1 and ${CONCURRENCY_MAX}`, { field: path });
};

const version: FieldParser<number> = (value, path) => {
  const input = asCount(value, path);
  if (input > 0) return input;
  throw invalidRequest(`"${path}" must be a positive integer`, { field: path });
};

const RULE_FIELDS = {
  pattern: limitPatternField,
  limits: looseObjectOf({ concurrency }),
  description: parseRuleDescription,
  disabled: asBoolean,
  precondition: looseObjectOf({ type: oneOf("none", "matches", "does_not_exist"), version }),
};

export async function upsertRestateLimitRules(exchange: RestateRequest): Promise<RestateResponse> {
  const changes = readBodyList(exchange, RULE_FIELDS, changeOf);
  if (changes.length === 0) return { body: [] };
  const rules = await changeRules(exchange.engine, changes);
  // If the request contains the same pattern twice, the last rule wins and is returned for both items.
  const now = new Map(rules.map((rule) => [rule.pattern, formatRule(rule)]));
  return { body: changes.map((change) => now.get(change.pattern)) };
}

export async function deleteRestateLimitRules(exchange: RestateRequest): Promise<RestateResponse> {
  const changes = readBodyList(
    exchange,
    { pattern: limitPatternField, expected_version: version },
    (input, path) => ({
      pattern: required(input.pattern, `${path}.pattern`),
      rule: undefined,
      expectedVersion: input.expected_version ?? ANY_RULE_VERSION,
    }),
  );
  if (changes.length === 0) return { body: [] };
  const removed = await changeRules(exchange.engine, changes);
  return { body: removed.map((rule) => rule.pattern) };
}

const asRestates = asAdminRoute(upsertRestateLimitRules);

/** `PUT /limits/rules` without a version in the path. Holdfast's API takes one rule, and Restate's takes a list. */
export const unversionedPutLimitsRoute: AdminRoute = (exchange) =>
  Array.isArray(jsonBody(exchange)) ? asRestates(exchange) : putLimitRule(exchange);

function changeOf(input: ParsedFields<typeof RULE_FIELDS>, path: string): LimitRuleChange {
  return {
    pattern: required(input.pattern, `${path}.pattern`),
    rule: {
      concurrency: input.limits?.concurrency,
      description: input.description ?? "",
      disabled: input.disabled ?? false,
    },
    expectedVersion: expectedVersion(input.precondition, `${path}.precondition`),
  };
}

function expectedVersion(input: ParsedFields<typeof RULE_FIELDS>["precondition"], path: string): number {
  if (input === undefined) return ANY_RULE_VERSION;
  switch (required(input.type, `${path}.type`)) {
    case "none":
      return ANY_RULE_VERSION;
    case "does_not_exist":
      return NO_RULE;
    case "matches":
      return required(input.version, `${path}.version`);
  }
}

function formatRule(rule: LimitRule): object {
  return {
    pattern: rule.pattern,
    limits: rule.concurrency === undefined ? {} : { concurrency: rule.concurrency },
    ...(rule.description === "" ? {} : { description: rule.description }),
    disabled: rule.disabled,
    version: rule.version,
    last_modified_millis_since_epoch: rule.modifiedAt,
  };
}
