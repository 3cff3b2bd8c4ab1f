import { limitPatternOf, shownPattern } from "@holdfast/protocol";

import { changeOptions, defineCommand, type Command } from "../../command.ts";
import { connectTo } from "../../shared/connect-to.ts";
import { pausedArg, pausedOption, readPaused, shownLimit } from "../../shared/limit-rule.ts";

export const resume: Command = defineCommand({
  description:
    "Brings back the rule that was there before the pause. Without one, everything that waits starts at once: to let it through " +
    "slowly, set a rate first with rules set, which does not end the pause.",
  args: [pausedArg],
  options: { ...pausedOption, ...changeOptions },
  examples: [{ line: "holdfast services resume billing", help: "what has queued up starts" }],
  async run({ args, options, out, environment }) {
    const pattern = limitPatternOf(readPaused(args[0], options.scope));
    const answer = await connectTo(options, environment).admin.limitRules.resume(pattern);
    const limit = answer.rule === undefined ? "" : `: ${shownLimit(answer.rule)}`;
    const isStillHeld = answer.rule?.concurrency === 0 && !answer.rule.disabled;
    const state = isStillHeld ? "stays paused: its own rule has the limit 0" : `goes on${limit}`;
    out.result(answer, () => out.print(`${shownPattern(pattern)} ${state}`));
  },
});
