import type { LimitRuleUse } from "@holdfast/protocol";

import { connectionOptions, defineCommand, type Command } from "../../command.ts";
import type { ItemColumn } from "../../output/output.ts";
import { connectClient } from "../../shared/connect-client.ts";
import { formatLimit } from "../../shared/limit-rule.ts";

export const list: Command = defineCommand({
  description:
    "A rule limits each matching scope separately, unless a more specific rule sets the same limit. A rule whose pattern starts with " +
    "handler: is shared by all callers. SCOPES is the number of scopes or limit keys with running or waiting invocations.",
  args: [],
  options: connectionOptions,
  examples: [
    { line: "holdfast rules list", help: "list rules with the number of running and waiting invocations" },
    {
      line: "holdfast rules list --json | jq '.[] | select(.waiting > 0)'",
      help: "for scripts: list rules that have waiting invocations",
    },
  ],
  async run({ options, out, environment }) {
    const rules = await connectClient(options, environment).admin.limitRules.list();
    const none = "No rules found. Any number of invocations can run concurrently.";
    const columns: ReadonlyArray<ItemColumn<LimitRuleUse>> = [
      ["PATTERN", ({ pattern }) => pattern],
      ["LIMIT", (rule) => (rule.disabled ? { text: "disabled", style: "dim" } : formatLimit(rule))],
      ["SCOPES", ({ lanes }) => lanes, "right"],
      ["RUNNING", ({ running }) => running, "right"],
      ["WAITING", ({ waiting }) => waiting, "right"],
      ["DESCRIPTION", ({ description }) => description, "shrinks"],
    ];
    out.listResult(rules, columns, none);
    for (const { warning } of rules) if (warning !== undefined) out.note(warning);
  },
});
