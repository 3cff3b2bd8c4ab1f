import { connectFlags, defineCommand, type CliCommand } from "../../command.ts";
import {
  addressScopeFlag,
  INVOCATION_ARGUMENT_HELP,
  resolveInvocationArgument,
} from "../../invocations/single-invocation.ts";
import { printValue } from "../../output/print-value.ts";

export const attach: CliCommand = defineCommand({
  description: "Prints the result. If the invocation fails, the exit code is 1.",
  args: [{ name: "invocation", help: INVOCATION_ARGUMENT_HELP }],
  options: { ...addressScopeFlag, ...connectFlags },
  examples: [
    { line: "holdfast invocations attach inv_1bcDe", help: "wait for the result" },
    { line: "holdfast invocations attach deploy/shop@42", help: "wait for the run of a workflow" },
  ],
  async run({ args, options, out, client }) {
    const { id } = await client.admin.invocations.get(
      await resolveInvocationArgument(args[0] ?? "", { client, out, scope: options.scope }),
    );
    printValue(out, await client.invocation(id).attach());
  },
});
