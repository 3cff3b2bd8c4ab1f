import { pauseLine, shellWord } from "@holdfast/protocol";

import { usageError } from "../../cli-error.ts";
import { changeOptions, defineCommand, type Command } from "../../command.ts";
import { connectTo } from "../../shared/connect-to.ts";
import { pausedArg, pausedOption, readPaused } from "../../shared/limit-rule.ts";

export const pause: Command = defineCommand({
  description:
    "Sets a rule with the limit 0. No attempt begins: not of new calls, nor of those that are queued, retry or wake up. Handlers that " +
    "run end their present steps, and then wait too. A queued call with an expiry can expire meanwhile. " +
    "services resume restores the previous rule.",
  args: [pausedArg],
  options: {
    ...pausedOption,
    refuse: { type: "boolean", help: "callers from outside get 503 with the reason, instead of waiting" },
    ...changeOptions,
    because: {
      ...changeOptions.because,
      help: "the reason for the pause, shown on waiting invocations and recorded in the audit log",
    },
  },
  examples: [
    { line: 'holdfast services pause billing --because "gateway is down"', help: "calls of it queue" },
    { line: 'holdfast services pause --scope acme --refuse --because "unpaid"', help: "callers get 503" },
  ],
  async run({ args, options, out, environment }) {
    const pattern = readPaused(args[0], options.scope);
    const { because = "", refuse } = options;
    if (because.trim() === "")
      throw usageError("A pause needs a reason", { hint: 'For example: --because "gateway is down"' });
    const rule = await connectTo(options, environment).admin.limitRules.pause({ pattern, because, refuse });
    const named = rule.handler === undefined ? `--scope=${shellWord(rule.pattern)}` : shellWord(rule.handler);
    out.result(rule, () => {
      out.print(pauseLine(rule));
      if (rule.expireAfter !== undefined) out.note(`Queued calls still expire after ${rule.expireAfter}.`);
      out.note(`To end the pause: holdfast services resume ${named}`);
    });
  },
});
