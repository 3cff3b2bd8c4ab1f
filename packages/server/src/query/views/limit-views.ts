/** Views of limit rules, and of the scopes and limit keys that they apply to. */

import { ROOT_BUCKET, bucketName, ruleFor, type BucketRow, type LimitRule } from "@holdfast/engine";
import { ruleOptionsOf, ruleText } from "@holdfast/protocol";

import { instantCell } from "../cell.ts";
import { defineView } from "../view.ts";
import { present } from "./present.ts";

type Bucket = {
  readonly parts: readonly string[];
  readonly row: Readonly<BucketRow>;
  readonly rule: LimitRule | undefined;
};

const LEVELS = ["Scope", "Level1", "Level2"];

export const ruleView = defineView<LimitRule>({
  name: "sys_rules",
  meaning: "Limit rules: how many invocations run at once, and how fast they start, where a pattern matches.",
  columns: [
    {
      name: "pattern",
      type: "text",
      meaning: 'as s, s/a or s/a/b; "*" stands for any part. Or as handler:mail/*',
      sql: "r.value",
    },
    {
      name: "concurrency",
      type: "integer",
      meaning: "how many; NULL for any number",
      read: ({ concurrency }) => concurrency,
    },
    {
      name: "description",
      type: "text",
      meaning: "its description",
      read: ({ description }) => (description === "" ? undefined : description),
    },
    {
      name: "disabled",
      type: "boolean",
      meaning: "whether it is ignored",
      read: ({ disabled }) => disabled,
    },
    {
      name: "version",
      type: "integer",
      meaning: "changes with every change of what it allows",
      read: ({ version }) => version,
    },
    {
      name: "last_modified",
      type: "instant",
      meaning: "when that was",
      read: ({ modifiedAt }) => instantCell(modifiedAt),
    },
    {
      name: "limits",
      type: "text",
      meaning: "all that it sets, in words",
      read: (rule) => ruleText(ruleOptionsOf(rule)),
    },
  ],
  branches: { whole: { from: "json_each(holdfast_names('rules')) AS r" } },
  row: ["r.value"],
  find: ({ tables }, pattern) => present(tables.limitRules.get(String(pattern))),
});

export const bucketView = defineView<Bucket>({
  name: "sys_user_limits",
  meaning: "Scopes and parts of limit keys in which invocations run or wait for a slot.",
  columns: [
    { name: "partition_key", type: "unsigned", meaning: "always 0: for Restate's tools", sql: "0" },
    { name: "scope", type: "text", meaning: "the scope", read: ({ parts }) => parts[0] },
    { name: "l1", type: "text", meaning: "first part of the limit key", read: ({ parts }) => parts[1] },
    { name: "l2", type: "text", meaning: "second part of the limit key", read: ({ parts }) => parts[2] },
    {
      name: "level",
      type: "text",
      meaning: "Scope, Level1 or Level2: how many parts there are",
      read: ({ parts }) => LEVELS[parts.length - 1],
    },
    { name: "usage", type: "integer", meaning: "invocations that run", read: ({ row }) => row.running },
    {
      name: "concurrency_limit",
      type: "integer",
      meaning: "how many may; NULL for any number",
      read: ({ rule }) => rule?.concurrency,
    },
    {
      name: "rule_pattern",
      type: "text",
      meaning: "rule that applies: the most specific one that matches",
      read: ({ rule }) => rule?.pattern,
    },
    {
      name: "available",
      type: "integer",
      meaning: "how many more may run",
      read: ({ row, rule }) =>
        rule?.concurrency === undefined ? undefined : Math.max(0, rule.concurrency - row.running),
    },
    {
      name: "num_waiters",
      type: "integer",
      meaning: "invocations that wait for a slot here, above or below",
      read: ({ row }) => row.waiting,
    },
  ],
  // "0" follows "/" in ASCII, so this bound sorts after all bucket keys and before the table's other rows.
  branches: {
    whole: { from: "main.meta AS m", where: `m.key > '${ROOT_BUCKET}/' AND m.key < '${ROOT_BUCKET}0'` },
  },
  row: ["CAST(m.key AS BLOB)"],
  find: ({ tables }, key) => {
    const bucket = String(key);
    const row = present(tables.buckets.get(bucket));
    return { parts: bucketName(bucket).split("/"), row, rule: ruleFor(tables.limitRules, bucket) };
  },
});
