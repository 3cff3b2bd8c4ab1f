import { type Command, connectionOptions, defineCommand, stringOption } from "../../command.ts";
import { readFlowControl } from "../../handler-calls/call-options.ts";
import { connectClient } from "../../shared/connect-client.ts";
import { JSON_HELP, readJson } from "../../shared/json-input.ts";
import { checkLargeIntegers } from "../../shared/large-numbers.ts";

export const send: Command = defineCommand({
  description: "Prints the event ID as soon as the event is durably stored.",
  args: [
    { name: "name", help: "name of the event" },
    { name: "payload", help: JSON_HELP, optional: true },
  ],
  options: {
    key: stringOption("KEY", "key of the event; the CLI cannot derive it from the payload"),
    id: stringOption("ID", "events with the same ID are sent once, so the command is safe to retry"),
    scope: stringOption("SCOPE", "scope of the event, e.g. a tenant"),
    ...connectionOptions,
  },
  examples: [
    {
      line: `holdfast events send order/paid '{"order":"4711"}' --key 4711`,
      help: "start the subscribers, and wake the invocations that are waiting for this key",
    },
  ],
  async run({ args: [name = "", provided], options, out, environment }) {
    const payload = await readJson(provided, "payload", environment);
    await checkLargeIntegers(payload, "payload");
    const address = { key: options.key, id: options.id, ...readFlowControl(options) };
    const sent = await connectClient(options, environment).emit({ name }, payload, address);
    out.result(sent, () => {
      out.print(sent.id);
      if (sent.status === "PreviouslyAccepted") out.note("An event with this ID was already sent.");
      for (const { service, handler, invocationId } of sent.started)
        out.note(
          `Starts ${service}/${handler} ${invocationId === undefined ? "in a batch" : `as ${invocationId}`}`,
        );
    });
  },
});
