import { callArgs, callOptions, readCall } from "../calling/call-options.ts";
import { connectionOptions, defineCommand, type Command } from "../command.ts";
import { fullTime } from "../output/time.ts";
import { connectTo } from "../shared/connect-to.ts";
import { readDuration } from "../shared/read-option.ts";

export const send: Command = defineCommand({
  description: "Prints the id when the invocation is durable, without waiting for its result.",
  args: callArgs,
  options: {
    delay: { type: "string", value: "DURATION", help: "start after this time: 90s, 1h30m, 3d" },
    ...callOptions("send"),
    ...connectionOptions,
  },
  examples: [
    { line: `holdfast send mail/send '{"to":"ada@example.com"}'`, help: "now" },
    {
      line: "holdfast send cleanup/remove @app.json --delay 3d",
      help: "in three days, unless it is cancelled",
    },
    { line: `id=$(holdfast send mail/send '{}'); holdfast invocations attach "$id"`, help: "in a script" },
  ],
  async run(context) {
    const { options, out, environment } = context;
    const { target, input, given } = await readCall(context);
    const delay = readDuration(options.delay, "--delay");
    const later = delay === undefined ? given : { ...given, delay };
    const client = connectTo(options, environment);
    const { invocationId, status, executionTime } = await client.send(
      target.ref,
      ...target.keyArgs,
      input,
      later,
    );
    out.result({ invocationId, status, executionTime }, () => {
      out.print(invocationId);
      if (status === "PreviouslyAccepted")
        out.note("It was already sent with this key. This is the id of that invocation.");
      if (executionTime !== undefined) out.note(`Starts ${fullTime(executionTime, out.now)}`);
    });
  },
});
