import { parseDuration } from "@holdfast/protocol";

import { callArgs, callOptions, readCall } from "../calling/call-options.ts";
import { CliError } from "../cli-error.ts";
import { connectionOptions, defineCommand, type Command } from "../command.ts";
import { ExitCode } from "../exit-code.ts";
import { printValue } from "../output/value.ts";
import { connectTo } from "../shared/connect-to.ts";
import { readDuration } from "../shared/read-option.ts";

export const call: Command = defineCommand({
  description:
    "Waits for the result, however long that takes, and prints it as JSON. If the handler fails, the exit code is " +
    "1. Ctrl-C and --timeout stop the waiting, not the invocation.",
  args: callArgs,
  options: {
    ...callOptions("call"),
    timeout: { type: "string", value: "DURATION", help: "stop waiting after this time" },
    ...connectionOptions,
  },
  examples: [
    { line: `holdfast call greeter/greet '{"name":"Ada"}'`, help: "a service" },
    { line: "holdfast call counter/visits/add 1", help: "an object, by its key" },
    {
      line: "holdfast call deploy/shop@42/run @deploy.json --timeout 10m",
      help: "a workflow, input from a file",
    },
  ],
  async run(context) {
    const { options, out, environment } = context;
    const { target, input, given } = await readCall(context);
    const timeout = readDuration(options.timeout, "--timeout");
    const signal = timeout === undefined ? undefined : AbortSignal.timeout(parseDuration(timeout) ?? 0);
    const waiting = signal === undefined ? given : { ...given, signal };
    const client = connectTo(options, environment);
    try {
      printValue(out, await client.call(target.ref, ...target.keyArgs, input, waiting));
    } catch (error) {
      if (signal?.aborted !== true) throw error;
      throw new CliError("timeout", `${target.text} has no result after ${timeout}, and continues to run`, {
        exitCode: ExitCode.failed,
        hint: `holdfast invocations list ${target.text} finds the invocation; holdfast invocations attach waits for it again.`,
        cause: error,
      });
    }
  },
});
