import type { LimitRuleOptions } from "@holdfast/protocol";

import { usageError } from "../../cli-error.ts";
import { changeOptions, defineCommand, type Command, type ValuesOf } from "../../command.ts";
import { connectTo } from "../../shared/connect-to.ts";
import { handlerOption, patternArg, readPattern, shownLimit, shownName } from "../../shared/limit-rule.ts";
import { queueOptions, readQueue } from "../../shared/queue-options.ts";
import { readCount, readIndex } from "../../shared/read-option.ts";
import { expectedVersion } from "../../shared/state-change.ts";

const limitOptions = {
  concurrency: {
    type: "string",
    value: "N",
    help: "most invocations that run at the same time; 0 is a pause",
  },
  rate: {
    type: "string",
    value: "N/TIME",
    help: "most attempts that begin in a time, spread evenly: 100/1s, 5/m",
  },
  burst: {
    type: "string",
    value: "N",
    help: "most attempts that begin at once; default: those of a tenth of a second, at least 1",
  },
  weight: { type: "string", value: "N", help: "starts in a row when it has its turn, up to 100; default 1" },
  unlimited: { type: "boolean", help: "no concurrency and no rate: an exception from a less specific rule" },
  refuse: {
    type: "boolean",
    help: "with a limit of 0: callers get 503 with the description, instead of waiting",
  },
  ...queueOptions,
} as const;

export const set: Command = defineCommand({
  description:
    "Replaces the rule with this pattern, if there is one. It holds for what waits already; running attempts go on. A rule for scopes " +
    "limits each of them separately, and the most specific one that sets a limit counts. A rule for a handler is shared by all " +
    "callers, and their scopes take turns.",
  args: [patternArg],
  options: {
    ...handlerOption,
    ...limitOptions,
    description: { type: "string", value: "TEXT", help: "purpose of the rule" },
    disabled: { type: "boolean", help: "keep the rule, but do not apply it" },
    "expect-version": {
      type: "string",
      value: "N",
      help: "refuse the change (exit code 4) if the rule no longer has this version, which list --json shows; 0: if it exists",
    },
    ...changeOptions,
  },
  examples: [
    { line: "holdfast rules set '*' --concurrency 10", help: "ten in each scope" },
    { line: "holdfast rules set tenant-1 --unlimited", help: "but no limit in this one" },
    { line: "holdfast rules set 'tenant-2/*' --concurrency 2", help: "two for each limit key in a scope" },
    {
      line: "holdfast rules set --handler 'mail/*' --rate 100/1s --burst 20 --concurrency 20",
      help: "for all callers together, in fair turns between scopes",
    },
    { line: "holdfast rules set tenant-3 --weight 3", help: "three starts where other scopes get one" },
  ],
  async run({ args, options, out, environment }) {
    const { description, disabled } = options;
    const { admin } = connectTo(options, environment);
    const rule = await admin.limitRules.set({
      pattern: readPattern(args[0], options.handler),
      ...readLimits(options),
      ...(description === undefined ? {} : { description }),
      disabled,
      ...expectedVersion(options["expect-version"]),
    });
    const state = rule.disabled ? ", disabled" : "";
    out.result(rule, () => out.print(`${shownName(rule)}: ${shownLimit(rule)}${state}`));
    if (rule.warning !== undefined) out.note(rule.warning);
  },
});

function readLimits(options: ValuesOf<typeof limitOptions>): LimitRuleOptions {
  const { rate, burst, weight, unlimited, refuse } = options;
  const concurrency = readIndex(options.concurrency, "--concurrency");
  const limits = {
    ...(concurrency === undefined ? {} : { concurrency }),
    ...(rate === undefined ? {} : { rate }),
    ...(burst === undefined ? {} : { burst: readCount(burst, "--burst", 1) }),
    ...(weight === undefined ? {} : { weight: readCount(weight, "--weight", 1) }),
    ...(refuse ? { refuse } : {}),
    ...readQueue(options),
  };
  const isEmpty = Object.keys(limits).length === 0;
  if (unlimited ? (concurrency ?? rate) !== undefined : isEmpty) {
    throw usageError(
      "A rule needs either a limit, such as --concurrency N or --rate N/TIME, or --unlimited",
      {
        hint: "For example: --concurrency 10",
      },
    );
  }
  return unlimited && !isEmpty ? { ...limits, unlimited } : limits;
}
