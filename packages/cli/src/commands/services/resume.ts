import { limitPatternOf, shownPattern } from "@holdfast/protocol";

import { changeOptions, defineCommand, type Command } from "../../command.ts";
import { connectTo } from "../../shared/connect-to.ts";
import { pausedArg, pausedOption, readPaused, shownLimit } from "../../shared/limit-rule.ts";

export const resume: Command = defineCommand({
  description:
    "Restores the rule that applied before the pause. If there was none, all waiting invocations start immediately. To start them " +
    "gradually, first set a rate with rules set, which does not end the pause.",
  args: [pausedArg],
  options: { ...pausedOption, ...changeOptions },
  examples: [
    { line: "holdfast services resume billing", help: "resume a service and start its queued calls" },
  ],
  async run({ args, options, out, environment }) {
    const pattern = limitPatternOf(readPaused(args[0], options.scope));
    const answer = await connectTo(options, environment).admin.limitRules.resume(pattern);
    const limit = answer.rule === undefined ? "" : `: ${shownLimit(answer.rule)}`;
    const isStillHeld = answer.rule?.concurrency === 0 && !answer.rule.disabled;
    const state = isStillHeld ? "remains paused: its own rule has a limit of 0" : `resumed${limit}`;
    out.result(answer, () => out.print(`${shownPattern(pattern)} ${state}`));
  },
});
