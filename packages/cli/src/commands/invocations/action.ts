/** Builds the command for an invocation action from its row in the protocol's action table. */
import { INVOCATION_ACTION_HELP, callActionInfo, type InvocationAction } from "@holdfast/protocol";

import { mutationFlags, defineCommand, type CliCommand } from "../../command.ts";
import {
  positionalActionFields,
  actionCliFlags,
  parseActionFlags,
} from "../../invocations/action-options.ts";
import { runCliCallAction, runCliActionOnOne, bulkSelectFlags } from "../../invocations/apply-action.ts";
import { CALL_SELECTOR_HELP } from "../../invocations/selection.ts";

export function actionCommand(name: InvocationAction): CliCommand {
  const { description } = INVOCATION_ACTION_HELP[name];
  const { isBulk } = callActionInfo(name);
  const examples = INVOCATION_ACTION_HELP[name].examples.map(([rest, help]) => ({
    line: `holdfast invocations ${name} ${rest}`,
    help,
  }));
  const own = actionCliFlags(name);
  if (!isBulk) {
    return defineCommand({
      description,
      args: [{ name: "id", help: "invocation ID or ID prefix (inv_1…)" }, ...positionalActionFields(name)],
      options: { ...own, ...mutationFlags },
      examples,
      run: async (context) => {
        const { args, options, out, client } = context;
        const fields = await parseActionFlags(name, context);
        const command = { name: `invocations ${name}`, args, options };
        await runCliActionOnOne({ name, fields, command, client, out }, args[0] ?? "");
      },
    });
  }
  return defineCommand({
    description,
    args: [{ name: "invocation", help: CALL_SELECTOR_HELP, optional: true, many: true }],
    // The action's own options come first in the help and override filters with the same name.
    options: { ...own, ...bulkSelectFlags, ...(own as object) },
    examples,
    run: async (context) => {
      const { args, options, out, client } = context;
      const fields = await parseActionFlags(name, context);
      const others = Object.fromEntries(Object.entries(options).filter(([option]) => !(option in own)));
      const command = { name: `invocations ${name}`, args, options };
      return runCliCallAction({ name, fields, command, client, out }, args, others as typeof options);
    },
  });
}
