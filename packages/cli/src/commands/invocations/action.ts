/** Builds the command for an invocation action from its row in the protocol's action table. */
import { ACTION_HELP, actionInfo, type InvocationAction } from "@holdfast/protocol";

import { mutationOptions, defineCommand, type Command } from "../../command.ts";
import { actionArguments, actionOptions, readActionFields } from "../../invocations/action-options.ts";
import { applyAction, applyActionToOne, selectionOptions } from "../../invocations/apply-action.ts";
import { CALL_ADDRESS_HELP } from "../../invocations/selection.ts";

export function actionCommand(name: InvocationAction): Command {
  const { description } = ACTION_HELP[name];
  const { isBulk } = actionInfo(name);
  const examples = ACTION_HELP[name].examples.map(([rest, help]) => ({
    line: `holdfast invocations ${name} ${rest}`,
    help,
  }));
  const own = actionOptions(name);
  if (!isBulk) {
    return defineCommand({
      description,
      args: [{ name: "id", help: "invocation ID or ID prefix (inv_1…)" }, ...actionArguments(name)],
      options: { ...own, ...mutationOptions },
      examples,
      run: async (context) => {
        const { args, options, out, client } = context;
        const fields = await readActionFields(name, context);
        const command = { name: `invocations ${name}`, args, options };
        await applyActionToOne({ name, fields, command, client, out }, args[0] ?? "");
      },
    });
  }
  return defineCommand({
    description,
    args: [{ name: "invocation", help: CALL_ADDRESS_HELP, optional: true, many: true }],
    // The action's own options come first in the help and override filters with the same name.
    options: { ...own, ...selectionOptions, ...(own as object) },
    examples,
    run: async (context) => {
      const { args, options, out, client } = context;
      const fields = await readActionFields(name, context);
      const others = Object.fromEntries(Object.entries(options).filter(([option]) => !(option in own)));
      const command = { name: `invocations ${name}`, args, options };
      return applyAction({ name, fields, command, client, out }, args, others as typeof options);
    },
  });
}
