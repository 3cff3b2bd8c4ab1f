/** The commands that invoke a handler. */

import { parseDuration } from "@holdfast/protocol";

import { CliError } from "../cli-error.ts";
import { type CliCommand, connectFlags, defineCommand, stringFlag } from "../command.ts";
import { ExitCode } from "../exit-code.ts";
import { callArgumentSpecs, callOptionSpecs, parseCallArgs } from "../handler-calls/call-options.ts";
import { formatTimeWithRelative } from "../output/format-time.ts";
import { printValue } from "../output/print-value.ts";
import { readDuration } from "../shared/option-parsers.ts";

export const call: CliCommand = defineCommand({
  description:
    "Waits for the result and prints it as JSON. There is no timeout by default. If the handler fails, the exit code is " +
    "1. Ctrl-C and --timeout stop the command, but the invocation continues.",
  args: callArgumentSpecs,
  options: {
    ...callOptionSpecs("call"),
    timeout: stringFlag("DURATION", "stop waiting after this duration"),
    ...connectFlags,
  },
  examples: [
    { line: `holdfast call greeter/greet '{"name":"Ada"}'`, help: "call a service" },
    { line: "holdfast call counter/visits/add 1", help: "call a virtual object by key" },
    {
      line: "holdfast call deploy/shop@42/run @deploy.json --timeout 10m",
      help: "run a workflow with input from a file",
    },
  ],
  async run(context) {
    const { options, out, client } = context;
    const { target, input, provided } = await parseCallArgs(context, client);
    const timeout = readDuration(options.timeout, "--timeout");
    const signal = timeout === undefined ? undefined : AbortSignal.timeout(parseDuration(timeout) ?? 0);
    const waiting = signal === undefined ? provided : { ...provided, signal };
    try {
      printValue(out, await client.call(target.ref, ...target.keyArgs, input, waiting));
    } catch (error) {
      if (signal?.aborted !== true) throw error;
      throw new CliError(
        "timeout",
        `${target.text} did not complete within ${timeout} and is still running`,
        {
          exitCode: ExitCode.failed,
          hint: `Find the invocation with holdfast invocations list ${target.text}, then wait for it with holdfast invocations attach.`,
          cause: error,
        },
      );
    }
  },
});

export const send: CliCommand = defineCommand({
  description: "Prints the invocation ID as soon as the invocation is durably stored.",
  args: callArgumentSpecs,
  options: {
    delay: stringFlag("DURATION", "start after this delay, e.g. 90s, 1h30m or 3d"),
    ...callOptionSpecs("send"),
    ...connectFlags,
  },
  examples: [
    { line: `holdfast send mail/send '{"to":"ada@example.com"}'`, help: "start immediately" },
    {
      line: "holdfast send cleanup/remove @app.json --delay 3d",
      help: "start in three days",
    },
    {
      line: `id=$(holdfast send mail/send '{}'); holdfast invocations attach "$id"`,
      help: "send now and wait for the result later",
    },
  ],
  async run(context) {
    const { options, out, client } = context;
    const { target, input, provided } = await parseCallArgs(context, client);
    const delay = readDuration(options.delay, "--delay");
    const later = delay === undefined ? provided : { ...provided, delay };
    const { invocationId, status, executionTime } = await client.send(
      target.ref,
      ...target.keyArgs,
      input,
      later,
    );
    out.result({ invocationId, status, executionTime }, () => {
      out.print(invocationId);
      if (status === "PreviouslyAccepted")
        out.note("A call with this key was already sent. The ID is that of the existing invocation.");
      if (executionTime !== undefined) out.note(`Starts ${formatTimeWithRelative(executionTime, out.now)}`);
    });
  },
});
