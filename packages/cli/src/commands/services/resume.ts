import { normalizeLimitPattern, formatPattern } from "@holdfast/protocol";

import { changeOptions, defineCommand, type Command } from "../../command.ts";
import { connectClient } from "../../shared/connect-client.ts";
import { pauseTargetArg, pauseScopeOption, readPauseTarget, formatLimit } from "../../shared/limit-rule.ts";

export const resume: Command = defineCommand({
  description:
    "Restores the rule that applied before the pause. If there was none, all waiting invocations start immediately. To start them " +
    "gradually, first set a rate with rules set, which does not end the pause.",
  args: [pauseTargetArg],
  options: { ...pauseScopeOption, ...changeOptions },
  examples: [
    { line: "holdfast services resume billing", help: "resume a service and start its queued calls" },
  ],
  async run({ args, options, out, environment }) {
    const pattern = normalizeLimitPattern(readPauseTarget(args[0], options.scope));
    const response = await connectClient(options, environment).admin.limitRules.resume(pattern);
    const limit = response.rule === undefined ? "" : `: ${formatLimit(response.rule)}`;
    const isStillHeld = response.rule?.concurrency === 0 && !response.rule.disabled;
    const state = isStillHeld ? "remains paused: its own rule has a limit of 0" : `resumed${limit}`;
    out.result(response, () => out.print(`${formatPattern(pattern)} ${state}`));
  },
});
