import { changeOptions, defineCommand, type Command } from "../../command.ts";
import { connectTo } from "../../shared/connect-to.ts";
import { handlerOption, patternArg, readPattern, shownName } from "../../shared/limit-rule.ts";

export const deleteRule: Command = defineCommand({
  description:
    "Invocations that the rule was holding back start immediately, unless a less specific rule limits them.",
  args: [patternArg],
  options: { ...handlerOption, ...changeOptions },
  examples: [
    { line: "holdfast rules delete tenant-1", help: "make the rule for all scopes apply to tenant-1 again" },
  ],
  async run({ args, options, out, environment }) {
    const rule = await connectTo(options, environment).admin.limitRules.delete(
      readPattern(args[0], options.handler),
    );
    out.result({ ...rule, removed: true }, () => out.print(`${shownName(rule)} removed`));
  },
});
