/** Views of limit rules, and of the scopes and limit keys that they apply to. */

import { SCOPES_BUCKET, bucketName, findBucketRule, type BucketRow, type LimitRule } from "@holdfast/engine";
import { toRuleOptions, formatLimitRule } from "@holdfast/protocol";

import { toSqlTime } from "../sqlite-cell.ts";
import { column, defineView, requireRow, sqlColumn } from "../view.ts";

type Bucket = {
  readonly parts: readonly string[];
  readonly row: Readonly<BucketRow>;
  readonly rule: LimitRule | undefined;
};

const LEVELS = ["Scope", "Level1", "Level2"];

export const sysRulesSqlView = defineView<LimitRule>({
  name: "sys_rules",
  meaning: "Limit rules, which set the concurrency limit and rate limit for a pattern.",
  columns: [
    sqlColumn(
      "pattern",
      "text",
      'Pattern of the rule, such as s, s/a, s/a/b or handler:mail/*. A "*" matches any one part',
      "r.value",
    ),
    column(
      "concurrency",
      "integer",
      "Concurrency limit. NULL if unlimited",
      ({ concurrency }) => concurrency,
    ),
    column("description", "text", "Description of the rule", ({ description }) =>
      description === "" ? undefined : description,
    ),
    column("disabled", "boolean", "Whether the rule is disabled", ({ disabled }) => disabled),
    column(
      "version",
      "integer",
      "Version of the rule, which changes whenever its limits change",
      ({ version }) => version,
    ),
    column("last_modified", "instant", "Time of the last version change", ({ modifiedAt }) =>
      toSqlTime(modifiedAt),
    ),
    column("limits", "text", "Text summary of all settings of the rule", (rule) =>
      formatLimitRule(toRuleOptions(rule)),
    ),
  ],
  branches: { whole: { from: "json_each(holdfast_names('rules')) AS r" } },
  row: ["r.value"],
  find: ({ tables }, pattern) => requireRow(tables.limitRules.get(String(pattern))),
});

export const limitBucketSqlView = defineView<Bucket>({
  name: "sys_user_limits",
  meaning: "Scopes and limit keys that have running or waiting invocations.",
  columns: [
    sqlColumn("partition_key", "unsigned", "Always 0. Provided for Restate's tools", "0"),
    column("scope", "text", "Name of the scope", ({ parts }) => parts[0]),
    column("l1", "text", "First part of the limit key", ({ parts }) => parts[1]),
    column("l2", "text", "Second part of the limit key", ({ parts }) => parts[2]),
    column(
      "level",
      "text",
      "Level of the row: Scope, Level1 (one limit key part) or Level2 (two parts)",
      ({ parts }) => LEVELS[parts.length - 1],
    ),
    column("usage", "integer", "Number of running invocations", ({ row }) => row.running),
    column(
      "concurrency_limit",
      "integer",
      "Concurrency limit. NULL if unlimited",
      ({ rule }) => rule?.concurrency,
    ),
    column("rule_pattern", "text", "Pattern of the most specific matching rule", ({ rule }) => rule?.pattern),
    column("available", "integer", "Number of free concurrency slots", ({ row, rule }) =>
      rule?.concurrency === undefined ? undefined : Math.max(0, rule.concurrency - row.running),
    ),
    column(
      "num_waiters",
      "integer",
      "Number of invocations that are waiting for a slot at this level, a higher level or a lower level",
      ({ row }) => row.waiting,
    ),
  ],
  // "0" follows "/" in ASCII, so this key range contains all bucket keys and none of the table's other rows.
  branches: {
    whole: { from: "main.meta AS m", where: `m.key > '${SCOPES_BUCKET}/' AND m.key < '${SCOPES_BUCKET}0'` },
  },
  row: ["CAST(m.key AS BLOB)"],
  find: ({ tables }, key) => {
    const bucket = String(key);
    const row = requireRow(tables.buckets.get(bucket));
    return { parts: bucketName(bucket).split("/"), row, rule: findBucketRule(tables.limitRules, bucket) };
  },
});
