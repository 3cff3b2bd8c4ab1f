/** Views of limit rules, and of the scopes and limit keys that they apply to. */

import { ROOT_BUCKET, bucketName, findBucketRule, type BucketRow, type LimitRule } from "@holdfast/engine";
import { toRuleOptions, formatLimitRule } from "@holdfast/protocol";

import { instantCell } from "../cell.ts";
import { defineView } from "../view.ts";
import { requireRow } from "./require-row.ts";

type Bucket = {
  readonly parts: readonly string[];
  readonly row: Readonly<BucketRow>;
  readonly rule: LimitRule | undefined;
};

const LEVELS = ["Scope", "Level1", "Level2"];

export const ruleView = defineView<LimitRule>({
  name: "sys_rules",
  meaning: "Limit rules, which set the concurrency limit and rate limit for a pattern.",
  columns: [
    {
      name: "pattern",
      type: "text",
      meaning: 'Pattern of the rule, such as s, s/a, s/a/b or handler:mail/*. A "*" matches any one part',
      sql: "r.value",
    },
    {
      name: "concurrency",
      type: "integer",
      meaning: "Concurrency limit. NULL if unlimited",
      read: ({ concurrency }) => concurrency,
    },
    {
      name: "description",
      type: "text",
      meaning: "Description of the rule",
      read: ({ description }) => (description === "" ? undefined : description),
    },
    {
      name: "disabled",
      type: "boolean",
      meaning: "Whether the rule is disabled",
      read: ({ disabled }) => disabled,
    },
    {
      name: "version",
      type: "integer",
      meaning: "Version of the rule, which changes whenever its limits change",
      read: ({ version }) => version,
    },
    {
      name: "last_modified",
      type: "instant",
      meaning: "Time of the last version change",
      read: ({ modifiedAt }) => instantCell(modifiedAt),
    },
    {
      name: "limits",
      type: "text",
      meaning: "Text summary of all settings of the rule",
      read: (rule) => formatLimitRule(toRuleOptions(rule)),
    },
  ],
  branches: { whole: { from: "json_each(holdfast_names('rules')) AS r" } },
  row: ["r.value"],
  find: ({ tables }, pattern) => requireRow(tables.limitRules.get(String(pattern))),
});

export const bucketView = defineView<Bucket>({
  name: "sys_user_limits",
  meaning: "Scopes and limit keys that have running or waiting invocations.",
  columns: [
    { name: "partition_key", type: "unsigned", meaning: "Always 0. Provided for Restate's tools", sql: "0" },
    { name: "scope", type: "text", meaning: "Name of the scope", read: ({ parts }) => parts[0] },
    { name: "l1", type: "text", meaning: "First part of the limit key", read: ({ parts }) => parts[1] },
    { name: "l2", type: "text", meaning: "Second part of the limit key", read: ({ parts }) => parts[2] },
    {
      name: "level",
      type: "text",
      meaning: "Level of the row: Scope, Level1 (one limit key part) or Level2 (two parts)",
      read: ({ parts }) => LEVELS[parts.length - 1],
    },
    {
      name: "usage",
      type: "integer",
      meaning: "Number of running invocations",
      read: ({ row }) => row.running,
    },
    {
      name: "concurrency_limit",
      type: "integer",
      meaning: "Concurrency limit. NULL if unlimited",
      read: ({ rule }) => rule?.concurrency,
    },
    {
      name: "rule_pattern",
      type: "text",
      meaning: "Pattern of the most specific matching rule",
      read: ({ rule }) => rule?.pattern,
    },
    {
      name: "available",
      type: "integer",
      meaning: "Number of free concurrency slots",
      read: ({ row, rule }) =>
        rule?.concurrency === undefined ? undefined : Math.max(0, rule.concurrency - row.running),
    },
    {
      name: "num_waiters",
      type: "integer",
      meaning:
        "Number of invocations that are waiting for a slot at this level, a higher level or a lower level",
      read: ({ row }) => row.waiting,
    },
  ],
  // "0" follows "/" in ASCII, so this key range contains all bucket keys and none of the table's other rows.
  branches: {
    whole: { from: "main.meta AS m", where: `m.key > '${ROOT_BUCKET}/' AND m.key < '${ROOT_BUCKET}0'` },
  },
  row: ["CAST(m.key AS BLOB)"],
  find: ({ tables }, key) => {
    const bucket = String(key);
    const row = requireRow(tables.buckets.get(bucket));
    return { parts: bucketName(bucket).split("/"), row, rule: findBucketRule(tables.limitRules, bucket) };
  },
});
