import { countNoun, formatBytes, type StreamName } from "@holdfast/protocol";

import { CliError, usageError } from "../../cli-error.ts";
import { changeOptions, type Command, confirmOption, defineCommand, stringOption } from "../../command.ts";
import { ExitCode } from "../../exit-code.ts";
import { connectClient } from "../../shared/connect-client.ts";

export const remove: Command = defineCommand({
  description:
    "Deletes all items of the streams. Items that an in-flight invocation writes afterward are kept.",
  args: [{ name: "name", help: "names of the streams", optional: true, many: true }],
  options: {
    prefix: stringOption("TEXT", "delete all streams whose name has this prefix"),
    scope: stringOption("SCOPE", "scope of the streams; default no scope"),
    "all-scopes": { type: "boolean", help: "with --prefix, delete the matching streams of every scope" },
    ...confirmOption,
    ...changeOptions,
  },
  examples: [
    { line: "holdfast streams delete build/42", help: "delete one stream" },
    { line: "holdfast streams delete --prefix build/ --all-scopes -y", help: "delete all build logs" },
  ],
  async run({ args: names, options, out, environment }) {
    const { prefix, scope, "all-scopes": isEveryScope } = options;
    if (names.length > 0 === (prefix !== undefined)) throw usageError("Specify either names or --prefix");
    if (prefix === "") throw usageError("--prefix must not be empty");
    if (isEveryScope && (prefix === undefined || scope !== undefined))
      throw usageError("--all-scopes requires --prefix, and cannot be combined with --scope");
    const { streams } = connectClient(options, environment).admin;
    const selected: StreamName[] = names.map((name) => ({ name, scope }));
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
