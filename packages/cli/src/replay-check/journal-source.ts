/**
 * Reads the journals of in-flight invocations from a server or an export. An export consists of human-readable JSON lines: a
 * header, one line per invocation, and an end marker.
 */
import { createReadStream, statSync } from "node:fs";
import { createInterface } from "node:readline";
import { Readable } from "node:stream";

import { HoldfastClientError, type Client } from "@holdfast/client";
import {
  JOURNAL_EXPORT_END,
  decodeMessage,
  FrameDecoder,
  FrameWriter,
  type EventWaitQuery,
  type InvocationFilter,
  type JournalExportLine,
  type JournalExportOptions,
  type ProtocolMessage,
} from "@holdfast/protocol";

import { CliError, usageError } from "../cli-error.ts";
import { ExitCode } from "../exit-code.ts";

export const JOURNAL_EXPORT_HEADER = { format: "holdfast-journals", version: 1 } as const;

/** An invocation or a schedule whose verdict needs a baseline or retained events. */
export type DeferredReplayCheck = Pick<JournalExportLine, "id" | "schedule"> & {
  readonly events: readonly EventWaitQuery[];
};

export type ReplayCheckJournalSource = {
  /** The server that has the journals. Absent for an export. */
  readonly client?: Client;
  readonly lines: AsyncIterable<JournalExportLine>;
  /** Reads the given lines again with their baselines. Absent if the lines already include baselines. */
  readonly withBaselines?: (requested: readonly DeferredReplayCheck[]) => AsyncIterable<JournalExportLine>;
};

const ANY_SIZE = { maxBodyBytes: 2 ** 31 - 1 };
const utf8 = new TextDecoder("utf-8", { fatal: true, ignoreBOM: true });

export async function* fetchJournals(
  client: Client,
  filter: InvocationFilter,
  options: JournalExportOptions = {},
): AsyncGenerator<JournalExportLine, void, void> {
  const { invocations } = client.admin;
  const body = await invocations.journals(filter, { lookAhead: true, ...options }).catch((error: unknown) => {
    // An older server rejects the options. It sends no stored data, schedules or baselines.
    if (error instanceof HoldfastClientError && error.code === "request-invalid")
      return invocations.journals(filter);
    throw error;
  });
  const input = Readable.from(body);
  let cause: unknown;
  try {
    for await (const line of createInterface({ input })) {
      if (line === JOURNAL_EXPORT_END) return;
      yield JSON.parse(line) as JournalExportLine;
    }
  } catch (error) {
    cause = error;
  } finally {
    input.destroy();
  }
  throw new CliError("journals-cut", "The server closed the connection before it sent all journals", {
    exitCode: ExitCode.unreachable,
    hint: "Retry the command. Check the server log for the cause.",
    cause,
  });
}

/** The maximum number of ids or names per request. */
const NAMED_MAX = 1_000;

/**
 * Reads the given invocations and schedules again with their baselines. Omits invocations that have completed in the
 * meantime.
 */
export async function* fetchReplayBaselines(
  client: Client,
  requested: readonly DeferredReplayCheck[],
): AsyncGenerator<JournalExportLine, void, void> {
  for (let at = 0; at < requested.length; at += NAMED_MAX) {
    const some = requested.slice(at, at + NAMED_MAX);
    const ids = some.flatMap(({ id, schedule }) => (schedule === undefined ? [id] : []));
    const schedules = some.flatMap(({ schedule }) => schedule?.name ?? []);
    const queries = some
      .filter(({ events }) => events.length > 0)
      .map(({ id, events }) => [id, events] as const);
    // An older server rejects `events`, but its journals cause no queries.
    const options = { baselines: true, ...(queries.length > 0 && { events: Object.fromEntries(queries) }) };
    if (ids.length > 0) yield* fetchJournals(client, { ids }, options);
    if (schedules.length > 0) yield* fetchJournals(client, {}, { ...options, schedules });
  }
}

/** Reads the journals in an export file. Throws immediately if the file does not exist. */
export function readJournalFile(path: string): AsyncGenerator<JournalExportLine, void, void> {
  const isDirectory = statSync(path, { throwIfNoEntry: false })?.isDirectory();
  if (isDirectory === false) return readExport(path);
  if (isDirectory === true)
    throw usageError(`${path} is a directory, but --against requires a URL or a journal export`, {
      hint: "To enable the admin API of an embedded engine, set the option console: { port: 9070 }.",
    });
  throw new CliError("file-not-found", `File not found: ${path}`, {
    exitCode: ExitCode.notFound,
    hint: "--against requires a file written by holdfast journals export, or an admin API URL that starts with http:// or https://.",
  });
}

async function* readExport(path: string): AsyncGenerator<JournalExportLine, void, void> {
  const invalid = (why: string): CliError =>
    new CliError("export-invalid", `${path} ${why}`, {
      exitCode: ExitCode.dataDamaged,
      hint: "Export the journals again with holdfast journals export.",
    });
  const head = JSON.stringify(JOURNAL_EXPORT_HEADER).slice(0, -1);
  let number = 0;
  for await (const text of createInterface({ input: createReadStream(path), crlfDelay: Infinity })) {
    number += 1;
    if (number === 1 && !text.startsWith(`${head},`))
      throw invalid("is not a journal export that this version can read");
    if (number === 1) continue;
    if (text === JOURNAL_EXPORT_END) return;
    let line: JournalExportLine;
    try {
      const { messages, ...invocation } = JSON.parse(text, reviveValue) as JournalExportLine & {
        messages: ProtocolMessage[];
      };
      const writer = new FrameWriter(ANY_SIZE);
      for (const message of messages) writer.appendMessage(1, message);
      line = { ...invocation, frames: Buffer.from(writer.take()).toString("base64") };
    } catch {
      throw invalid(`is corrupt at line ${number}`);
    }
    yield line;
  }
  throw invalid("is incomplete");
}

/** Returns the Start message followed by the journal. */
export function parseExportedJournal({ frames }: JournalExportLine): ProtocolMessage[] {
  const bytes = new Uint8Array(Buffer.from(frames, "base64"));
  return new FrameDecoder(ANY_SIZE).push(bytes).map(({ type, body }) => decodeMessage(type, body));
}

export function formatJournalExportLine(
  { frames: _frames, ...invocation }: JournalExportLine,
  messages: readonly ProtocolMessage[],
): string {
  return JSON.stringify(
    { ...invocation, messages },
    function (this: Record<string, unknown>, name, value: unknown) {
      if (typeof value === "bigint") return { $bigint: String(value) };
      // Read the original property, because `toJSON` has already converted a Buffer in `value`.
      const bytes = this[name];
      if (!(bytes instanceof Uint8Array)) return value;
      const text = decodeUtf8(bytes);
      return text === undefined ? { $base64: Buffer.from(bytes).toString("base64") } : { $text: text };
    },
  );
}

function reviveValue(_name: string, value: unknown): unknown {
  const { $text, $base64, $bigint } = (value ?? {}) as Readonly<Record<string, string | undefined>>;
  if ($text !== undefined) return Buffer.from($text);
  if ($base64 !== undefined) return Buffer.from($base64, "base64");
  return $bigint === undefined ? value : BigInt($bigint);
}

/** Decodes the bytes as UTF-8. Returns undefined if they are not valid UTF-8. */
export function decodeUtf8(bytes: Uint8Array): string | undefined {
  try {
    return utf8.decode(bytes);
  } catch {
    return undefined;
  }
}
