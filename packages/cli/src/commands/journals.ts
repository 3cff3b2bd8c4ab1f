import { createWriteStream, existsSync } from "node:fs";
import { open, rename, rm } from "node:fs/promises";
import { dirname, resolve } from "node:path";
import { pipeline } from "node:stream/promises";

import {
  JOURNAL_EXPORT_END,
  escapeLine,
  type ReplayBaseline,
  type JournalExportLine,
} from "@holdfast/protocol";

import { CliError } from "../cli-error.ts";
import { mutationFlags, defineCommand, type CliCommand, listOption } from "../command.ts";
import { ExitCode } from "../exit-code.ts";
import { parseFilterFlags, callFilterFlags } from "../invocations/filter-options.ts";
import {
  JOURNAL_EXPORT_HEADER,
  formatJournalExportLine,
  fetchJournals,
  parseExportedJournal,
} from "../replay-check/journal-source.ts";
import { FieldRedactor } from "../replay-check/redacted-fields.ts";

export const exportJournals: CliCommand = defineCommand({
  description:
    "Use the export to run holdfast check without access to the server. The file contains inputs, results and state as plain text. " +
    "The current deployments replay every exported journal, so their code outside steps runs. " +
    "The verdict is unknown for an invocation whose replay reads an omitted field.",
  args: [{ name: "file", help: "the file to write; an existing export is overwritten" }],
  options: {
    omit: listOption("FIELD", "omit fields, headers and tags with these comma-separated names, at any depth"),
    ...callFilterFlags,
    ...mutationFlags,
  },
  examples: [
    {
      line: "holdfast journals export journals.jsonl --omit email,card",
      help: "export all in-flight invocations, omitting two fields",
    },
  ],
  async run({ args, options, out, environment, client }) {
    const file = resolve(environment.directory, args[0] ?? "");
    await requireReplaceable(file);
    const names = options.omit.flatMap((list) => list.split(",").map((name) => name.trim())).filter(Boolean);
    const omission = new FieldRedactor(names);
    const journals = fetchJournals(client, parseFilterFlags(options, environment.now()), {
      baselines: true,
    });
    let count = 0;
    async function* lines(): AsyncGenerator<string, void, void> {
      yield `${JSON.stringify({ ...JOURNAL_EXPORT_HEADER, time: new Date(environment.now()), omitted: names })}\n`;
      for await (const line of journals) {
        if (line.schedule === undefined) count += 1;
        yield `${names.length === 0 ? formatJournalExportLine(line, parseExportedJournal(line)) : lineWithout(omission, line)}\n`;
      }
      yield `${JOURNAL_EXPORT_END}\n`;
    }
    const partial = `${file}.${process.pid}.partial`;
    try {
      await pipeline(lines, createWriteStream(partial, { mode: 0o600, flags: "wx" }));
      await rename(partial, file);
    } finally {
      await rm(partial, { force: true });
    }
    const notFound = names.filter((name) => !omission.found.has(name));
    out.result({ file, invocations: count, omitted: [...omission.found], notFound }, () =>
      out.print(`${escapeLine(file)}: ${count} in-flight ${count === 1 ? "invocation" : "invocations"}`),
    );
    for (const name of notFound)
      out.note(`No journal has a field "${escapeLine(name)}". Specify only the field name, not a path.`);
  },
});

function lineWithout(omission: FieldRedactor, line: JournalExportLine): string {
  const tags = Object.entries(line.tags ?? {}).filter(([name]) => !omission.has(name));
  const messages = parseExportedJournal(line).map((message) => omission.from(message));
  const { baseline } = line;
  return formatJournalExportLine(
    {
      ...line,
      ...(line.tags && { tags: Object.fromEntries(tags) }),
      ...(baseline && { baseline: withoutValues(baseline) }),
    },
    messages,
  );
}

/**
 * Removes values from a baseline. An error message may quote an omitted field, and a short value can be guessed from its
 * hash.
 */
function withoutValues(baseline: ReplayBaseline): ReplayBaseline {
  if (typeof baseline === "string") return baseline;
  // Older SDKs report hashes of the values that steps have used.
  const { stepValues: _stepValues, ...rest }: typeof baseline & { stepValues?: unknown } = baseline;
  if (baseline.failure === undefined) return rest;
  const { message: _message, ...failure } = baseline.failure;
  return { ...rest, failure };
}

/**
 * Throws unless the file is new or an earlier export. This protects source files, because it is easy to type `holdfast
 * journals export services.ts` instead of `holdfast check services.ts`.
 */
async function requireReplaceable(file: string): Promise<void> {
  if (!existsSync(dirname(file))) {
    const options = { exitCode: ExitCode.notFound, hint: "Create the directory first." };
    throw new CliError("target-not-found", `Directory not found: ${dirname(file)}`, options);
  }
  if (!existsSync(file) || (await isExport(file))) return;
  const options = { exitCode: ExitCode.conflict, hint: "Choose another name." };
  throw new CliError("target-exists", `${file} already exists and is not a journal export`, options);
}

async function isExport(file: string): Promise<boolean> {
  await using handle = await open(file);
  if (!(await handle.stat()).isFile()) return false;
  const { buffer, bytesRead } = await handle.read(Buffer.alloc(64));
  return bytesRead === 0 || buffer.includes(JOURNAL_EXPORT_HEADER.format);
}
