import { connectionOptions, defineCommand, type Command } from "../../command.ts";
import { INVOCATION_HELP, resolveInvocationId } from "../../invocations/selection.ts";
import { printValue } from "../../output/print-value.ts";

export const attach: Command = defineCommand({
  description: "Prints the result. If the invocation fails, the exit code is 1.",
  args: [{ name: "invocation", help: INVOCATION_HELP }],
  options: connectionOptions,
  examples: [{ line: "holdfast invocations attach inv_1bcDe", help: "wait for the result" }],
  async run({ args, out, client }) {
    const { id } = await client.admin.invocations.get(
      await resolveInvocationId(args[0] ?? "", { client, out }),
    );
    printValue(out, await client.invocation(id).attach());
  },
});
