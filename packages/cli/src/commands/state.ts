/** The commands for the state and queues of objects and workflows. */

import {
  countNoun,
  escapeLine,
  isJsonObject,
  type ObjectInfo,
  type ObjectList,
  type StateInfo,
  type StateKeyInfo,
  stringifyExactJson,
  truncateText,
} from "@holdfast/protocol";

import { CliError, usageError } from "../cli-error.ts";
import {
  mutationFlags,
  type CliCommand,
  yesFlag,
  connectFlags,
  defineCommand,
  stringFlag,
  definedFields,
  listOption,
} from "../command.ts";
import { ExitCode } from "../exit-code.ts";
import { relativeTime } from "../output/format-time.ts";
import type { CliListColumn, CliOutput } from "../output/output.ts";
import { printBlockingChain } from "../shared/blocking-chain-view.ts";
import { JSON_INPUT_HELP, parseJsonArgument, readJsonArg } from "../shared/json-input.ts";
import { OBJECT_ADDRESS_HELP, parseObjectAddress } from "../shared/object-address.ts";
import { readCount } from "../shared/option-parsers.ts";
import { PAGE_MAX } from "../shared/paged-output.ts";
import { parseExpectVersion, printStateEditResult, stateVersionOption } from "../shared/state-change.ts";

const LIMIT_DEFAULT = 100;

const KEY_COLUMNS: ReadonlyArray<CliListColumn<StateKeyInfo>> = [
  ["KEY", ({ key }) => key, "shrinks"],
  ["VERSION", ({ version }) => version, "right"],
  ["ENTRIES", ({ entries }) => entries, "right"],
  ["BYTES", ({ bytes }) => bytes, "right"],
  ["LISTS", ({ lists }) => lists, "right"],
  ["LOCKED BY", ({ lockedBy }) => lockedBy],
  ["QUEUED", ({ queued }) => queued, "right"],
];

export const list: CliCommand = defineCommand({
  args: [
    {
      name: "service",
      help: "an object or workflow, to list its keys in order; omit it to list the keys of all objects, longest queue first",
      optional: true,
    },
  ],
  options: {
    prefix: stringFlag("TEXT", "only keys with this prefix, longest queue first"),
    limit: { type: "string", short: "n", value: "N", help: `show at most N; default ${LIMIT_DEFAULT}` },
    all: { type: "boolean", short: "a", help: "show all keys" },
    ...connectFlags,
  },
  examples: [
    { line: "holdfast state list", help: "list the keys with the longest queues, and their lock holders" },
    { line: "holdfast state list counter --prefix ada", help: "find a key" },
    { line: "holdfast state list counter", help: "list the keys of one object, and their lock holders" },
    { line: "holdfast state list counter --all --json | jq -r .key", help: "for scripts: one key per line" },
  ],
  async run({ args, options, out, admin }) {
    const { state } = admin;
    const limit = options.all ? Number.POSITIVE_INFINITY : readCount(options.limit, "--limit", LIMIT_DEFAULT);
    const [service] = args;
    if (service === undefined || options.prefix !== undefined) {
      const found = await state.objects({
        ...definedFields({ service, prefix: options.prefix }),
        limit: Math.min(limit, PAGE_MAX),
      });
      showObjects(found, out);
      return;
    }
    const keys: StateKeyInfo[] = [];
    let printed = 0;
    let cursor: string | undefined;
    do {
      const pageSize = Math.min(limit - printed, PAGE_MAX);
      const page = await state.list(service, {
        limit: pageSize,
        ...(cursor === undefined ? {} : { cursor }),
      });
      if (out.isJson) for (const item of page.items) out.jsonLine(item);
      else keys.push(...page.items);
      printed += page.items.length;
      cursor = page.nextCursor;
    } while (cursor !== undefined && printed < limit);
    if (out.isJson) return;
    out.list(keys, KEY_COLUMNS, "No state found.");
    if (cursor !== undefined) out.note("More keys are available. Use --limit N or --all to show them.");
  },
});

function showObjects({ items, hasMore }: ObjectList, out: CliOutput): void {
  if (out.isJson) {
    for (const item of items) out.jsonLine(item);
    return;
  }
  const columns: ReadonlyArray<CliListColumn<ObjectInfo>> = [
    ["QUEUED", ({ queued }) => queued, "right"],
    ["KEY", ({ service, key }) => `${service}/${key}`, "shrinks"],
    ["SCOPE", ({ scope }) => scope],
    ["HELD BY", ({ heldBy, lockedBy }) => (heldBy === undefined ? "" : `${heldBy}, ${lockedBy}`)],
    ["SINCE", ({ heldSince }) => relativeTime(heldSince, out.now)],
    ["ENTRIES", ({ entries }) => entries, "right"],
    ["LISTS", ({ lists }) => lists, "right"],
  ];
  out.list(items, columns, "No matching keys have state or are locked.");
  if (hasMore) out.note("More keys are available. Specify a service or --prefix to narrow the list.");
}

export const queue: CliCommand = defineCommand({
  args: [{ name: "object", help: OBJECT_ADDRESS_HELP }],
  options: {
    scope: stringFlag("SCOPE", "scope of the key"),
    ...connectFlags,
  },
  examples: [
    { line: "holdfast state queue cart/ada", help: "show the lock holder and what it is waiting for" },
  ],
  async run({ args, options, out, admin }) {
    const { service, key } = parseObjectAddress(args[0] ?? "");
    const scope = options.scope === undefined ? {} : { scope: options.scope };
    const found = await admin.state.queue(service, key, scope);
    out.result(found, () => {
      const { blockedBy, queued, queue: first } = found;
      const name = `\`${service}/${key}\``;
      out.print(escapeLine(blockedBy?.text ?? `${name} is not locked`));
      if (blockedBy !== undefined) printBlockingChain(blockedBy, out);
      if (queued === 0) return;
      out.heading(`Queue (${queued})`);
      out.list(first, [
        ["ID", ({ id }) => id],
        ["HANDLER", ({ handler }) => handler],
        ["CREATED", ({ createdAt }) => relativeTime(createdAt, out.now)],
        ["CALLED BY", ({ invokedBy }) => (invokedBy?.kind === "invocation" ? invokedBy.id : "")],
      ]);
      if (first.length < queued) out.note(`and ${queued - first.length} more`);
    });
  },
});

export const get: CliCommand = defineCommand({
  args: [
    { name: "object", help: OBJECT_ADDRESS_HELP },
    { name: "name", help: "name of one entry to print as JSON", optional: true },
  ],
  options: connectFlags,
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
  async run({ args, out, admin }) {
    const { service, key } = parseObjectAddress(args[0] ?? "");
    const state = await admin.state.get(service, key);
    const [, name] = args;
    if (name !== undefined) {
      if (!Object.hasOwn(state.entries, name)) throw missingEntryError(`${service}/${key}`, name, state);
      const value = state.entries[name];
      out.result(value, () => out.printText(stringifyExactJson(value, 2)));
      return;
    }
    out.result(state, () => {
      const { version, lockedBy, queued, entries, lists = [] } = state;
      const waiting = queued > 0 ? `, ${queued} queued` : "";
      const lock = lockedBy === undefined ? "not locked" : `locked by ${lockedBy}${waiting}`;
      out.print(`${out.paint("bold", escapeLine(`${service}/${key}`))}  version ${version}, ${lock}`);
      if (Object.keys(entries).length > 0) showStateEntries(entries, out);
      else if (lists.length === 0) out.note("No state found.");
      if (lists.length === 0) return;
      out.heading("Lists");
      out.list(lists, [
        ["NAME", (each) => each.name, "shrinks"],
        ["ITEMS", ({ length }) => length, "right"],
        ["BYTES", ({ bytes }) => bytes, "right"],
      ]);
    });
  },
});

function missingEntryError(address: string, name: string, { entries, lists = [] }: StateInfo): CliError {
  const names = Object.keys(entries);
  const listNames = lists.map((each) => each.name);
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
function showStateEntries(entries: Readonly<Record<string, unknown>>, out: CliOutput): void {
  const rows = Object.entries(entries).map(([name, value]) => [
    name,
    truncateText(JSON.stringify(value), VALUE_LENGTH_MAX),
  ]);
  out.table([{ title: "NAME" }, { title: "VALUE", shrinks: true }], rows);
}

export const set: CliCommand = defineCommand({
  description:
    "Handlers see the change in their next attempt. The change is rejected while a running invocation is using the state.",
  args: [
    { name: "object", help: OBJECT_ADDRESS_HELP },
    { name: "name=json", help: "entries to set; strings must include their JSON quotes", many: true },
  ],
  options: { ...stateVersionOption, ...mutationFlags },
  examples: [
    { line: "holdfast state set counter/visits count=0", help: "set a number" },
    { line: `holdfast state set profile/ada 'name="Ada"' tags='["vip"]'`, help: "set a string and an array" },
    {
      line: "holdfast state set counter/visits count=0 --expect-version 7",
      help: "set an entry only if the state is still at version 7",
    },
  ],
  async run({ args, options, out, admin }) {
    const [object = "", ...pairs] = args;
    const address = parseObjectAddress(object);
    const { state } = admin;
    const response = await state.patch(address.service, address.key, {
      entries: parseEntries(pairs),
      ...parseExpectVersion(options["expect-version"]),
    });
    return printStateEditResult(address, response, out);
  },
});

function parseEntries(pairs: readonly string[]): Readonly<Record<string, unknown>> {
  return Object.fromEntries(
    pairs.map((pair) => {
      const at = pair.indexOf("=");
      if (at < 1) {
        throw usageError(`"${pair}" is not in the form name=json`, {
          hint: "For example: count=0 or 'name=\"Ada\"'",
        });
      }
      const name = pair.slice(0, at);
      return [name, parseJsonArgument(pair.slice(at + 1), `value of ${name}`)];
    }),
  );
}

export const patch: CliCommand = defineCommand({
  description:
    "Sets the entries in the JSON object and removes those named by --remove. Other entries are unchanged.",
  args: [
    { name: "object", help: OBJECT_ADDRESS_HELP },
    { name: "entries", help: `a JSON object: ${JSON_INPUT_HELP}`, optional: true },
  ],
  options: {
    remove: listOption("NAME", "remove this entry"),
    replace: { type: "boolean", help: "remove all entries that the JSON object does not contain" },
    ...stateVersionOption,
    ...mutationFlags,
  },
  examples: [
    {
      line: `holdfast state patch counter/visits '{"count":0}' --remove draft`,
      help: "set one entry and remove another",
    },
    {
      line: "holdfast state patch counter/visits @backup.json --replace",
      help: "replace the state with the contents of a file",
    },
  ],
  async run({ args, options, out, environment, admin }) {
    const address = parseObjectAddress(args[0] ?? "");
    const entries = await readEntries(args[1], environment);
    if (options.replace && options.remove.length > 0) {
      throw usageError("--remove cannot be used with --replace, which already removes all other entries");
    }
    const { state } = admin;
    const version = parseExpectVersion(options["expect-version"]);
    const response = options.replace
      ? await state.replace(address.service, address.key, { entries: entries ?? {}, ...version })
      : await state.patch(address.service, address.key, {
          ...(entries === undefined ? {} : { entries }),
          ...(options.remove.length === 0 ? {} : { remove: options.remove }),
          ...version,
        });
    return printStateEditResult(address, response, out);
  },
});

async function readEntries(
  provided: string | undefined,
  environment: Parameters<typeof readJsonArg>[2],
): Promise<Readonly<Record<string, unknown>> | undefined> {
  const entries = await readJsonArg(provided, "entries", environment);
  if (entries === undefined) return undefined;
  if (isJsonObject(entries)) return entries;
  throw usageError("The entries must be a JSON object", { hint: `Use the form {"name": value, …}.` });
}

export const clear: CliCommand = defineCommand({
  args: [
    { name: "object", help: OBJECT_ADDRESS_HELP },
    {
      name: "name",
      help: "entries or lists to remove; omit them to remove all of them after confirmation",
      optional: true,
      many: true,
    },
  ],
  options: { ...stateVersionOption, ...yesFlag, ...mutationFlags },
  examples: [
    { line: "holdfast state clear counter/visits draft", help: "remove one entry" },
    { line: "holdfast state clear counter/visits -y", help: "remove all entries and lists" },
  ],
  async run({ args, options, out, admin }) {
    const [object = "", ...names] = args;
    const address = parseObjectAddress(object);
    const { service, key } = address;
    const { state } = admin;
    const version = parseExpectVersion(options["expect-version"]);
    if (names.length > 0)
      return printStateEditResult(
        address,
        await state.patch(service, key, { remove: names, ...version }),
        out,
      );
    if (!options.yes) {
      const { entries, lists } = await state.get(service, key);
      const count = Object.keys(entries).length;
      const andLists = lists === undefined ? "" : ` and ${countNoun(lists.length, "list")}`;
      if (!(await out.confirm(`Remove all ${count} entries${andLists} of ${object}?`)))
        return ExitCode.failed;
    }
    return printStateEditResult(address, await state.clear(service, key, version), out);
  },
});
