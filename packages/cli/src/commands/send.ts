import { type Command, connectionOptions, defineCommand, stringOption } from "../command.ts";
import { callArgs, callOptions, readCall } from "../handler-calls/call-options.ts";
import { fullTime } from "../output/format-time.ts";
import { connectClient } from "../shared/connect-client.ts";
import { readDuration } from "../shared/read-option.ts";

export const send: Command = defineCommand({
  description: "Prints the invocation ID as soon as the invocation is durably stored.",
  args: callArgs,
  options: {
    delay: stringOption("DURATION", "start after this delay, e.g. 90s, 1h30m or 3d"),
    ...callOptions("send"),
    ...connectionOptions,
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
    const { options, out, environment } = context;
    const client = connectClient(options, environment);
    const { target, input, provided } = await readCall(context, client);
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
      if (executionTime !== undefined) out.note(`Starts ${fullTime(executionTime, out.now)}`);
    });
  },
});
