import { HoldfastClientError, type Client } from "@holdfast/client";
import { countNoun, stringifyExactJson, type StreamEvent } from "@holdfast/protocol";

import { type Command, connectionOptions, defineCommand, stringOption } from "../../command.ts";
import { readFlowControl } from "../../handler-calls/call-options.ts";
import { resolveInvocationId } from "../../invocations/selection.ts";
import type { Output } from "../../output/output.ts";
import { connectClient } from "../../shared/connect-client.ts";

export const read: Command = defineCommand({
  description:
    "Prints the retained items, one per line, and then new items until Ctrl-C. With --json, prints every event of the stream.",
  args: [{ name: "name", help: "name of the stream" }],
  options: {
    invocation: stringOption("ID", "only the items of this invocation; exit when it completes"),
    new: { type: "boolean", help: "skip the items that were already written" },
    after: stringOption("ID", "resume after the stream event with this ID"),
    scope: stringOption("SCOPE", "scope of the stream"),
    ...connectionOptions,
  },
  examples: [
    { line: "holdfast streams read build/42", help: "follow a stream" },
    {
      line: "holdfast streams read build/42 --invocation inv_1bcDe",
      help: "print the output of one invocation",
    },
  ],
  async run({ args: [name = ""], options, out, environment }) {
    const { scope } = readFlowControl(options);
    const client = connectClient(options, environment);
    const provided = options.invocation;
    const invocationId =
      provided === undefined
        ? undefined
        : await expandId(client, await resolveInvocationId(provided, { client, out }));
    const from = options.new === true ? "now" : "start";
    /** The number of printed items of each open execution. */
    const printed = new Map<number, number>();
    for await (const event of client.stream(name, { scope, invocationId, from, after: options.after })) {
      if (!out.isJson) show(event, printed, out);
      else out.jsonLine(event.type === "item" ? { ...event, value: event.value ?? null } : event);
    }
  },
});

/** Completes an abbreviated ID. An unknown ID is kept, because a stream can outlive its invocation. */
async function expandId(client: Client, id: string): Promise<string> {
  try {
    return (await client.admin.invocations.get(id)).id;
  } catch (error) {
    if (error instanceof HoldfastClientError && error.code === "invocation-not-found") return id;
    throw error;
  }
}

function show(event: StreamEvent, printed: Map<number, number>, out: Output): void {
  if (event.type === "trimmed") out.note("Earlier items are no longer retained.");
  else if (event.type === "end") out.note(`${event.invocationId} ended: ${event.outcome}`);
  else if (event.type === "item") {
    const { value, execution } = event;
    if (execution !== undefined) printed.set(execution, (printed.get(execution) ?? 0) + 1);
    out.printText(typeof value === "string" ? value.replace(/\n$/, "") : stringifyExactJson(value ?? null));
  } else {
    const count = printed.get(event.execution);
    printed.delete(event.execution);
    if (event.type === "failed")
      out.note(`A step of ${event.invocationId} failed or was interrupted after these items.`);
    else if (event.type === "withdrawn" && count !== undefined)
      out.note(
        `Withdrawn: ${countNoun(count, "item")} from a step of ${event.invocationId} that failed or was interrupted.`,
      );
  }
}
