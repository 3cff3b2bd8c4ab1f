/** The commands for streams. */

import { HoldfastClientError, type Client } from "@holdfast/client";
import {
  countNoun,
  formatBytes,
  formatDuration,
  type StreamEvent,
  type StreamInfo,
  type StreamRef,
  stringifyExactJson,
} from "@holdfast/protocol";

import { CliError, usageError } from "../cli-error.ts";
import {
  mutationFlags,
  type CliCommand,
  yesFlag,
  connectFlags,
  defineCommand,
  stringFlag,
} from "../command.ts";
import { ExitCode } from "../exit-code.ts";
import { parseFlowControlOptions } from "../handler-calls/call-options.ts";
import { resolveInvocationArgument } from "../invocations/single-invocation.ts";
import { relativeTime } from "../output/format-time.ts";
import type { CliListColumn, CliOutput } from "../output/output.ts";
import { pagingOptions, printPagedRows } from "../shared/paged-output.ts";

export const list: CliCommand = defineCommand({
  options: {
    prefix: stringFlag("TEXT", "only streams whose name has this prefix"),
    scope: stringFlag("SCOPE", "only streams in this scope; default all scopes"),
    ...pagingOptions,
    ...connectFlags,
  },
  examples: [{ line: "holdfast streams list --prefix build/", help: "list the build logs and their sizes" }],
  async run({ options, out, admin }) {
    const { streams } = admin;
    const columns: ReadonlyArray<CliListColumn<StreamInfo>> = [
      ["NAME", ({ name }) => name, "shrinks"],
      ["SCOPE", ({ scope }) => scope],
      ["ENTRIES", ({ entries }) => entries, "right"],
      ["SIZE", ({ bytes }) => formatBytes(bytes), "right"],
      ["WRITERS", ({ writers }) => writers, "right"],
      ["WRITTEN", ({ writtenAt }) => relativeTime(writtenAt, out.now)],
      [
        "RETENTION",
        ({ retentionMs }) => (retentionMs === undefined ? "default" : formatDuration(retentionMs)),
      ],
    ];
    const found = streams.each({ prefix: options.prefix, scope: options.scope });
    await printPagedRows(out, found, options, { columns, empty: "No streams found." });
  },
});

export const read: CliCommand = defineCommand({
  description:
    "Prints the retained items, one per line, and then new items until Ctrl-C. With --json, prints every event of the stream.",
  args: [{ name: "name", help: "name of the stream" }],
  options: {
    invocation: stringFlag("ID", "only the items of this invocation; exit when it completes"),
    new: { type: "boolean", help: "skip the items that were already written" },
    after: stringFlag("ID", "resume after the stream event with this ID"),
    scope: stringFlag("SCOPE", "scope of the stream"),
    ...connectFlags,
  },
  examples: [
    { line: "holdfast streams read build/42", help: "follow a stream" },
    {
      line: "holdfast streams read build/42 --invocation inv_1bcDe",
      help: "print the output of one invocation",
    },
  ],
  async run({ args: [name = ""], options, out, client }) {
    const { scope } = parseFlowControlOptions(options);
    const provided = options.invocation;
    const invocationId =
      provided === undefined
        ? undefined
        : await expandId(
            client,
            await resolveInvocationArgument(provided, { client, out, preferredScope: scope }),
          );
    const from = options.new === true ? "now" : "start";
    /** The number of printed items of each open execution. */
    const printed = new Map<number, number>();
    for await (const event of client.stream(name, { scope, invocationId, from, after: options.after })) {
      if (!out.isJson) showEvent(event, printed, out);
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

function showEvent(event: StreamEvent, printed: Map<number, number>, out: CliOutput): void {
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

const remove: CliCommand = defineCommand({
  description:
    "Deletes all items of the streams. Items that an in-flight invocation writes afterward are kept.",
  args: [{ name: "name", help: "names of the streams", optional: true, many: true }],
  options: {
    prefix: stringFlag("TEXT", "delete all streams whose name has this prefix"),
    scope: stringFlag("SCOPE", "scope of the streams; default no scope"),
    "all-scopes": { type: "boolean", help: "with --prefix, delete the matching streams of every scope" },
    ...yesFlag,
    ...mutationFlags,
  },
  examples: [
    { line: "holdfast streams delete build/42", help: "delete one stream" },
    { line: "holdfast streams delete --prefix build/ --all-scopes -y", help: "delete all build logs" },
  ],
  async run({ args: names, options, out, admin }) {
    const { prefix, scope, "all-scopes": isEveryScope } = options;
    if (names.length > 0 === (prefix !== undefined)) throw usageError("Specify either names or --prefix");
    if (prefix === "") throw usageError("--prefix must not be empty");
    if (isEveryScope && (prefix === undefined || scope !== undefined))
      throw usageError("--all-scopes requires --prefix, and cannot be combined with --scope");
    const { streams } = admin;
    const selected: StreamRef[] = names.map((name) => ({ name, scope }));
    let bytes = 0;
    if (prefix !== undefined) {
      for await (const stream of streams.each({ prefix, scope: isEveryScope ? undefined : (scope ?? "") })) {
        selected.push(stream);
        bytes += stream.bytes;
      }
    }
    const question = `Delete ${countNoun(selected.length, "stream")}${bytes === 0 ? "" : ` (${formatBytes(bytes)})`}?`;
    if (selected.length > 0 && !options.yes && !(await out.confirm(question))) return ExitCode.failed;
    const result = await streams.delete(selected);
    if (result.deleted === 0 && names.length > 0) {
      throw new CliError("stream-not-found", "No stream with such a name has any items", {
        exitCode: ExitCode.notFound,
        hint: "Check the names and scopes with: holdfast streams list",
      });
    }
    out.result(result, () => {
      out.print(`Deleted ${countNoun(result.deleted, "stream")}`);
      if (result.writers > 0)
        out.note(`${countNoun(result.writers, "in-flight writer")} can still add items.`);
    });
    return ExitCode.ok;
  },
});
export { remove as delete };
