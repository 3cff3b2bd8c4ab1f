/** The commands for limit rules. */

import { countsRunningInvocations, type LimitRuleOptions, type LimitRuleUse } from "@holdfast/protocol";

import { usageError } from "../cli-error.ts";
import {
  mutationFlags,
  type CliCommand,
  connectFlags,
  defineCommand,
  type OptionValues,
  stringFlag,
  definedFields,
} from "../command.ts";
import type { CliListColumn } from "../output/output.ts";
import {
  formatRule,
  limitRuleHandlerOptionSpec,
  limitRulePatternArgSpec,
  parseLimitRulePatternArgs,
} from "../shared/limit-rule-arguments.ts";
import { readCount, parseNonNegative } from "../shared/option-parsers.ts";
import { queueOptionSpecs, toQueueOptions } from "../shared/queue-options.ts";
import { parseExpectVersion } from "../shared/state-change.ts";

const IN_FLIGHT_COLUMN: CliListColumn<LimitRuleUse> = [
  "IN FLIGHT",
  ({ inFlightCount }) => inFlightCount,
  "right",
];

export const list: CliCommand = defineCommand({
  description:
    "A rule limits each matching scope separately, unless a more specific rule sets the same limit. A rule whose pattern starts with " +
    "handler: is shared by all callers. SCOPES is the number of scopes or limit keys with running or waiting invocations.",
  options: connectFlags,
  examples: [
    { line: "holdfast rules list", help: "list rules with the number of running and waiting invocations" },
    {
      line: "holdfast rules list --json | jq '.[] | select(.waiting > 0)'",
      help: "for scripts: list rules that have waiting invocations",
    },
  ],
  async run({ out, admin }) {
    const rules = await admin.limitRules.list();
    const none = "No rules found. Any number of invocations can run concurrently.";
    const columns: ReadonlyArray<CliListColumn<LimitRuleUse>> = [
      ["PATTERN", ({ pattern }) => pattern],
      ["LIMIT", (rule) => (rule.disabled ? { text: "disabled", style: "dim" } : formatRule(rule))],
      ["SCOPES", ({ lanes }) => lanes, "right"],
      ["RUNNING", (rule) => (countsRunningInvocations(rule) ? rule.running : undefined), "right"],
      ...(rules.some(({ inFlight }) => inFlight !== undefined) ? [IN_FLIGHT_COLUMN] : []),
      ["WAITING", ({ waiting }) => waiting, "right"],
      ["DESCRIPTION", ({ description }) => description, "shrinks"],
    ];
    out.listResult(rules, columns, none);
    for (const { warning } of rules) if (warning !== undefined) out.note(warning);
  },
});

const limitOptions = {
  concurrency: stringFlag("N", "maximum number of running invocations; 0 pauses them"),
  "in-flight": stringFlag(
    "N",
    "maximum number of started invocations of one handler, including sleeping ones",
  ),
  rate: stringFlag("N/TIME", "maximum rate at which attempts start, spread evenly, e.g. 100/1s or 5/m"),
  burst: stringFlag(
    "N",
    "maximum number of attempts that start together; default: the rate per 100 ms, at least 1",
  ),
  weight: stringFlag("N", "number of starts per round of fair scheduling, up to 100; default 1"),
  unlimited: { type: "boolean", help: "override the concurrency and rate limits of less specific rules" },
  refuse: {
    type: "boolean",
    help: "with a limit of 0, reject calls with 503 and the description instead of queuing them",
  },
  ...queueOptionSpecs,
} as const;

export const set: CliCommand = defineCommand({
  description:
    "Replaces any existing rule with the same pattern. The rule also applies to waiting invocations, but does not interrupt running attempts. A scope rule " +
    "limits each scope separately, and the most specific rule that sets a limit takes precedence. A handler rule is shared by all " +
    "callers, and their scopes are served round-robin.",
  args: [limitRulePatternArgSpec],
  options: {
    ...limitRuleHandlerOptionSpec,
    ...limitOptions,
    description: stringFlag("TEXT", "purpose of the rule"),
    disabled: { type: "boolean", help: "keep the rule without applying it" },
    "expect-version": stringFlag(
      "N",
      "fail with exit code 4 unless the rule has this version (see list --json); 0 means that the rule must not exist",
    ),
    ...mutationFlags,
  },
  examples: [
    {
      line: "holdfast rules set '*' --concurrency 10",
      help: "allow 10 concurrent invocations in each scope",
    },
    { line: "holdfast rules set tenant-1 --unlimited", help: "exempt one scope from that limit" },
    {
      line: "holdfast rules set 'tenant-2/*' --concurrency 2",
      help: "allow 2 concurrent invocations for each limit key in a scope",
    },
    {
      line: "holdfast rules set --handler 'mail/*' --rate 100/1s --burst 20 --concurrency 20",
      help: "limit a service across all callers, shared fairly between scopes",
    },
    {
      line: "holdfast rules set --handler builds/build --in-flight 2",
      help: "allow 2 builds at a time, even while they sleep",
    },
    {
      line: "holdfast rules set tenant-3 --weight 3",
      help: "give one scope three times the share of the others",
    },
  ],
  async run({ args, options, out, admin }) {
    const { description, disabled } = options;
    const rule = await admin.limitRules.set({
      pattern: parseLimitRulePatternArgs(args[0], options.handler),
      ...readLimits(options),
      ...(description === undefined ? {} : { description }),
      disabled,
      ...parseExpectVersion(options["expect-version"]),
    });
    const state = rule.disabled ? ", disabled" : "";
    out.result(rule, () => out.print(`${rule.handler ?? rule.pattern}: ${formatRule(rule)}${state}`));
    if (rule.warning !== undefined) out.note(rule.warning);
  },
});

function readLimits(options: OptionValues<typeof limitOptions>): LimitRuleOptions {
  const { rate, burst, weight, unlimited, refuse, "in-flight": inFlight } = options;
  const concurrency = parseNonNegative(options.concurrency, "--concurrency");
  const limits = {
    ...definedFields({ concurrency, rate }),
    ...(inFlight === undefined ? {} : { inFlight: readCount(inFlight, "--in-flight", 1) }),
    ...(burst === undefined ? {} : { burst: readCount(burst, "--burst", 1) }),
    ...(weight === undefined ? {} : { weight: readCount(weight, "--weight", 1) }),
    ...(refuse ? { refuse } : {}),
    ...toQueueOptions(options),
  };
  const isEmpty = Object.keys(limits).length === 0;
  if (unlimited ? (concurrency ?? inFlight ?? rate) !== undefined : isEmpty) {
    throw usageError(
      "A rule requires either a limit (such as --concurrency N or --rate N/TIME) or --unlimited",
      {
        hint: "For example: --concurrency 10",
      },
    );
  }
  return unlimited && !isEmpty ? { ...limits, unlimited } : limits;
}

const remove: CliCommand = defineCommand({
  description:
    "Invocations that the rule was holding back start immediately, unless a less specific rule limits them.",
  args: [limitRulePatternArgSpec],
  options: { ...limitRuleHandlerOptionSpec, ...mutationFlags },
  examples: [
    { line: "holdfast rules delete tenant-1", help: "make the rule for all scopes apply to tenant-1 again" },
  ],
  async run({ args, options, out, admin }) {
    const rule = await admin.limitRules.delete(parseLimitRulePatternArgs(args[0], options.handler));
    out.result({ ...rule, removed: true }, () => out.print(`${rule.handler ?? rule.pattern} removed`));
  },
});
export { remove as delete };
