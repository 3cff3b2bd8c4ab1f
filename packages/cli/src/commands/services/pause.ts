import { formatPause, shellQuote } from "@holdfast/protocol";

import { usageError } from "../../cli-error.ts";
import { changeOptions, defineCommand, type Command } from "../../command.ts";
import { connectClient } from "../../shared/connect-client.ts";
import { pauseTargetArg, pauseScopeOption, readPauseTarget } from "../../shared/limit-rule.ts";

export const pause: Command = defineCommand({
  description:
    "Sets a rule with a limit of 0, so no attempt starts for new, queued, retrying or suspended invocations. Running handlers " +
    "finish their current steps and then wait. Queued calls with an expiry can still expire. " +
    "Use services resume to restore the previous rule.",
  args: [pauseTargetArg],
  options: {
    ...pauseScopeOption,
    refuse: {
      type: "boolean",
      help: "reject external calls with 503 and the reason instead of queuing them",
    },
    ...changeOptions,
    because: {
      ...changeOptions.because,
      help: "the reason for the pause, shown on waiting invocations and recorded in the audit log",
    },
  },
  examples: [
    {
      line: 'holdfast services pause billing --reason "gateway is down"',
      help: "pause a service and queue its calls",
    },
    {
      line: 'holdfast services pause --scope acme --refuse --reason "unpaid"',
      help: "pause a scope and reject its calls with 503",
    },
  ],
  async run({ args, options, out, environment }) {
    const pattern = readPauseTarget(args[0], options.scope);
    const { because = "", refuse } = options;
    if (because.trim() === "")
      throw usageError("A pause requires a reason", { hint: 'For example: --reason "gateway is down"' });
    const rule = await connectClient(options, environment).admin.limitRules.pause({
      pattern,
      because,
      refuse,
    });
    const named =
      rule.handler === undefined ? `--scope=${shellQuote(rule.pattern)}` : shellQuote(rule.handler);
    out.result(rule, () => {
      out.print(formatPause(rule));
      if (rule.expireAfter !== undefined) out.note(`Queued calls still expire after ${rule.expireAfter}.`);
      out.note(`To resume: holdfast services resume ${named}`);
    });
  },
});
