import { formatLine, type StateInfo, stringifyExactJson, truncateText } from "@holdfast/protocol";

import { CliError } from "../../cli-error.ts";
import { connectionOptions, defineCommand, type Command } from "../../command.ts";
import { ExitCode } from "../../exit-code.ts";
import type { Output } from "../../output/output.ts";
import { connectClient } from "../../shared/connect-client.ts";
import { OBJECT_HELP, parseObjectAddress } from "../../shared/object-address.ts";

export const get: Command = defineCommand({
  args: [
    { name: "object", help: OBJECT_HELP },
    { name: "name", help: "name of one entry to print as JSON", optional: true },
  ],
  options: connectionOptions,
  examples: [
    { line: "holdfast state get counter/visits", help: "show all entries and lists" },
    {
      line: "holdfast state get counter/visits count",
      help: "print one entry; the exit code is 3 if it does not exist",
    },
    {
      line: "holdfast state get counter/visits --json | jq .version",
      help: "print the version, for use with --expect-version",
    },
  ],
  async run({ args, options, out, environment }) {
    const { service, key } = parseObjectAddress(args[0] ?? "");
    const state = await connectClient(options, environment).admin.state.get(service, key);
    const [, name] = args;
    if (name !== undefined) {
      if (!Object.hasOwn(state.entries, name)) throw missingEntryError(`${service}/${key}`, name, state);
      const value = state.entries[name];
      out.result(value, () => out.printText(stringifyExactJson(value, 2)));
      return;
    }
    out.result(state, () => {
      const { version, lockedBy, queued, entries, lists = [] } = state;
      const queue = queued > 0 ? `, ${queued} queued` : "";
      const lock = lockedBy === undefined ? "not locked" : `locked by ${lockedBy}${queue}`;
      out.print(`${out.paint("bold", formatLine(`${service}/${key}`))}  version ${version}, ${lock}`);
      if (Object.keys(entries).length > 0) showStateEntries(entries, out);
      else if (lists.length === 0) out.note("No state found.");
      if (lists.length === 0) return;
      out.heading("Lists");
      out.list(lists, [
        ["NAME", (list) => list.name, "shrinks"],
        ["ITEMS", ({ length }) => length, "right"],
        ["BYTES", ({ bytes }) => bytes, "right"],
      ]);
    });
  },
});

function missingEntryError(address: string, name: string, { entries, lists = [] }: StateInfo): CliError {
  const names = Object.keys(entries);
  const listNames = lists.map((list) => list.name);
  const available = [
    ...(names.length === 0 ? [] : [`Available entries: ${names.join(", ")}.`]),
    ...(lists.length === 0 ? [] : [`Lists, which "holdfast lists read" prints: ${listNames.join(", ")}.`]),
  ];
  return new CliError("state-entry-not-found", `${address} has no state entry "${name}"`, {
    exitCode: ExitCode.notFound,
    meant: { word: name, candidates: names },
    hint: available.join(" ") || "The key has no state.",
  });
}

/** The maximum length of a value in the table. `state get OBJECT NAME` and --json print values in full. */
const VALUE_LENGTH_MAX = 20_000;

/** Prints a table of entries, with each value on one line. */
function showStateEntries(entries: Readonly<Record<string, unknown>>, out: Output): void {
  const rows = Object.entries(entries).map(([name, value]) => [
    name,
    truncateText(JSON.stringify(value), VALUE_LENGTH_MAX),
  ]);
  out.table([{ title: "NAME" }, { title: "VALUE", shrinks: true }], rows);
}
