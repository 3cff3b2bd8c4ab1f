import { changeOptions, defineCommand, type Command } from "../../command.ts";
import { connectClient } from "../../shared/connect-client.ts";
import { handlerOption, patternArg, readRulePattern, formatRuleName } from "../../shared/limit-rule.ts";

export const deleteRule: Command = defineCommand({
  description:
    "Invocations that the rule was holding back start immediately, unless a less specific rule limits them.",
  args: [patternArg],
  options: { ...handlerOption, ...changeOptions },
  examples: [
    { line: "holdfast rules delete tenant-1", help: "make the rule for all scopes apply to tenant-1 again" },
  ],
  async run({ args, options, out, environment }) {
    const rule = await connectClient(options, environment).admin.limitRules.delete(
      readRulePattern(args[0], options.handler),
    );
    out.result({ ...rule, removed: true }, () => out.print(`${formatRuleName(rule)} removed`));
  },
});
