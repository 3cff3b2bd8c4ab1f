import { connectFlags, defineCommand, type CliCommand } from "../../command.ts";
import { INVOCATION_ARGUMENT_HELP, resolveInvocationArgument } from "../../invocations/selection.ts";
import { printValue } from "../../output/print-value.ts";

export const attach: CliCommand = defineCommand({
  description: "Prints the result. If the invocation fails, the exit code is 1.",
  args: [{ name: "invocation", help: INVOCATION_ARGUMENT_HELP }],
  options: connectFlags,
  examples: [{ line: "holdfast invocations attach inv_1bcDe", help: "wait for the result" }],
  async run({ args, out, client }) {
    const { id } = await client.admin.invocations.get(
      await resolveInvocationArgument(args[0] ?? "", { client, out }),
    );
    printValue(out, await client.invocation(id).attach());
  },
});
