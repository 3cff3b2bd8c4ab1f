/**
 * Stores the entries of a shared log as messages in one stream. An entry's position is its stream sequence, and the server
 * accepts only the next sequence.
 */

import { hash } from "node:crypto";
import { setTimeout as sleep } from "node:timers/promises";

import { LogCorruptError, SHARED_LOG } from "@holdfast/storage";
import type {
  DatabasePasswordProvider,
  LogPositionRange,
  SharedLogStore,
  BeforeLogOpenHook,
  LogPutOutcome,
  SharedFiles,
  StoredLogEntry,
} from "@holdfast/storage/shared";
import type { StoredMsg } from "@nats-io/jetstream";

import { NatsChunkStore } from "./chunk-store.ts";
import {
  natsErrorCode,
  NatsClient,
  NATS_WRONG_SEQUENCE_CODES,
  type NatsDriver,
  REQUEST_MS,
} from "./connection.ts";
import { classifyNatsLoginError, withNatsLogin } from "./login.ts";
import { parseNatsUrl } from "./server-address.ts";
import { encodeSubjectToken, createNatsSharedFiles } from "./shared-files.ts";
import { openNatsStreams, NATS_NO_STREAM_CODE, type NatsStreamNames } from "./streams.ts";

/** The error codes for insufficient storage. */
const FULL = new Set([10_077, 10_002, 10_023, 10_047]);

/**
 * The default base timeout of a write, in milliseconds. A leader change silently drops in-flight writes, so it stalls writes for
 * this long.
 */
const PUT_MS = 1_000;
/** The minimum throughput that a log requires of the network and disks, in bytes per millisecond. */
const PUT_BYTES_PER_MS = 1_000;

/** The maximum number of entries and bytes in one response. */
const READ_COUNT = 1_000;
const READ_BYTES = 4_000_000;
/** The number of read attempts when replicas are lagging. The delay doubles after each attempt. */
const READ_TRIES = 10;

/**
 * The name of the header that marks an entry whose leading bytes are stored as separate pieces. The header's value contains
 * the pieces' subject prefix and count.
 */
const PIECES = "Holdfast-Pieces";

/**
 * Connects to the servers, and creates the log if it does not exist. See `parseNatsUrl` for the format of `address`. Rejects
 * with the code ERR_MODULE_NOT_FOUND if the NATS client packages are not installed. `suffix` extends the log's name.
 */
export async function openNatsLogStore(
  address: string,
  suffix = "",
  inspect?: BeforeLogOpenHook,
  password?: DatabasePasswordProvider,
): Promise<SharedLogStore> {
  const parsed = parseNatsUrl(address, password);
  const driver = await loadDriver();
  const connection = await withNatsLogin(driver, parsed);
  const where = { ...parsed, connection, name: parsed.name + suffix };
  await NatsClient.tryLogin(driver, where).catch((error: Error) => {
    throw classifyNatsLoginError(where, error);
  });
  const writer = await NatsClient.open(driver, where);
  try {
    const { names, bytesMax } = await openNatsStreams(writer, where, inspect);
    return new NatsEntryStore(
      writer,
      await NatsClient.open(driver, where),
      names,
      bytesMax,
      where.appendTimeoutMs,
    );
  } catch (error) {
    await writer.close();
    throw error;
  }
}

async function loadDriver(): Promise<NatsDriver> {
  // The imports must be inside a `try`. Otherwise bundlers fail on every program that uses `Holdfast.open` without the
  // driver installed.
  try {
    const core = await import("@nats-io/transport-node");
    return { ...core, ...(await import("@nats-io/jetstream")) };
  } catch (cause) {
    throw Object.assign(new Error("Cannot load the NATS client packages", { cause }), {
      code: "ERR_MODULE_NOT_FOUND",
    });
  }
}

class NatsEntryStore implements SharedLogStore {
  readonly files: SharedFiles;
  readonly bytesMax: number | undefined;
  readonly #writer: NatsClient;
  /** A separate connection for reads, so that large responses do not delay writes. */
  readonly #reader: NatsClient;
  readonly #names: NatsStreamNames;
  readonly #chunks: NatsChunkStore;
  readonly #appendTimeoutMs: number;
  /** The last result of `#readFirst`. */
  #first = 1;
  /** The servers whose replica is missing entries and that were already asked to step down. */
  readonly #dismissed = new Set<string>();

  constructor(
    writer: NatsClient,
    reader: NatsClient,
    names: NatsStreamNames,
    bytesMax: number | undefined,
    appendTimeoutMs: number = PUT_MS,
  ) {
    this.#appendTimeoutMs = appendTimeoutMs;
    this.bytesMax = bytesMax;
    this.#writer = writer;
    this.#reader = reader;
    this.#names = names;
    this.#chunks = new NatsChunkStore(reader, names);
    this.files = createNatsSharedFiles(this.#chunks);
  }

  get location(): string {
    return this.#names.entries;
  }

  get localAddress(): string {
    return this.#writer.localAddress;
  }

  async range(): Promise<LogPositionRange> {
    return (await this.#inspect()).range;
  }

  async hasGaps(): Promise<boolean> {
    const { range, hasLost } = await this.#inspect();
    // `range` uses the cached record of the last trim. If that record was removed, a new server expects the trimmed entries.
    return hasLost || range.first > (await this.#readFirst());
  }

  async #inspect(): Promise<{ readonly range: LogPositionRange; readonly hasLost: boolean }> {
    const { entries } = this.#names;
    try {
      const { state, cluster } = await this.#reader.info(entries);
      if (state.first_seq > this.#first) this.#first = await this.#readFirst();
      // Only `trim` deletes entries, and it leaves no gaps, so any other missing entry was lost.
      const hasLost = (state.num_deleted ?? 0) > 0 || state.first_seq > this.#first;
      if (!hasLost) this.#dismissed.clear();
      else if (cluster?.leader !== undefined) await this.#dismiss(cluster.leader);
      const first = Math.max(1, Math.min(state.first_seq, this.#first));
      return { range: { first, last: state.last_seq }, hasLost };
    } catch (error) {
      if (natsErrorCode(error) !== NATS_NO_STREAM_CODE) throw error;
      const what = `the stream ${entries} no longer exists`;
      throw new LogCorruptError(`The shared log has been lost: ${what}`, {
        file: SHARED_LOG,
        offset: 0,
        position: 1,
        witness: what,
        isDiverged: true,
      });
    }
  }

  /**
   * Asks a leader that has lost entries to step down. Otherwise any replica that catches up from that leader would lose the
   * same entries. Each server is asked only once, since a different leader does not help if all replicas lack the entries.
   */
  async #dismiss(leader: string): Promise<void> {
    if (this.#dismissed.has(leader)) return;
    this.#dismissed.add(leader);
    await this.#reader.dismissLeader(this.#names.entries).catch(() => undefined);
  }

  /**
   * Returns the position of the first entry that was not trimmed. The stream itself cannot distinguish trimmed entries from
   * lost ones.
   */
  async #readFirst(): Promise<number> {
    return Math.max(1, ...(await this.#positionsIn("first")));
  }

  /**
   * Removes the entries before position `first`, and records that position. The highest recorded position takes precedence,
   * because a former leader's trim may arrive late.
   */
  async #cut(first: number): Promise<void> {
    const older = await this.#positionsIn("first");
    await this.#chunks.write(`first.${first}.0`, new Uint8Array(0));
    for (const position of older) if (position < first) await this.#chunks.remove(`first.${position}`);
    await this.#reader.purge(this.#names.entries, { seq: first });
  }

  async #positionsIn(below: "first" | "entry"): Promise<readonly number[]> {
    const subjects = await this.#chunks.list(below);
    return [...new Set(subjects.map((subject) => Number(subject.split(".")[1])))];
  }

  async beginAt(position: number): Promise<void> {
    const { first, last } = await this.range();
    // Purging an empty stream up to a sequence number makes the stream assign that number to its next message.
    if (last < first) await this.#cut(position);
  }

  async put(position: number, bytes: Uint8Array): Promise<LogPutOutcome> {
    try {
      const { rest, location } = await this.#split(position, bytes);
      const seq = await this.#writer.publish(this.#names.entrySubject, rest, {
        expect: { lastSequence: position - 1 },
        timeout: this.#appendTimeoutMs + rest.length / PUT_BYTES_PER_MS,
        retries: 1,
        ...(location === undefined ? {} : { headers: this.#writer.header(PIECES, location) }),
      });
      if (seq !== position) throw new Error(`NATS stored entry ${position} at unexpected sequence ${seq}`);
      return "stored";
    } catch (error) {
      const code = natsErrorCode(error) ?? 0;
      if (NATS_WRONG_SEQUENCE_CODES.has(code)) {
        // Before trusting the rejection, check that the server is not partitioned: `info` throws if it is. A partitioned
        // server rejects every entry after one that it could not store.
        await this.#writer.info(this.#names.entries);
        return "refused";
      }
      if (FULL.has(code)) return "full";
      throw error;
    }
  }

  /**
   * If an entry is too large for one message, stores its leading bytes as pieces and returns the rest. The entry does not
   * exist until its final message is stored in the entry stream.
   */
  async #split(position: number, bytes: Uint8Array): Promise<{ rest: Uint8Array; location?: string }> {
    if (bytes.length <= this.#writer.messageBytesMax) return { rest: bytes };
    const size = this.#chunks.bytesMax;
    const below = `entry.${position}.${hash("sha256", bytes).slice(0, 16)}`;
    const timeoutMs = Math.max(REQUEST_MS, this.#appendTimeoutMs);
    let count = 0;
    for (; (count + 1) * size < bytes.length; count++)
      await this.#chunks.write(
        `${below}.${count}`,
        bytes.subarray(count * size, (count + 1) * size),
        timeoutMs,
      );
    return { rest: bytes.subarray(count * size), location: `${below} ${count}` };
  }

  async read(from: number): Promise<readonly StoredLogEntry[]> {
    for (let tries = 1; ; tries++) {
      const found = await this.#readAny(from);
      if (found[0]?.position === from || tries === READ_TRIES) return found;
      // The replica that responded may be lagging or damaged. Only the stream's leader knows whether the entry exists.
      const { first, last } = await this.range();
      if (from < first || from > last) return found;
      await sleep(2 ** tries);
    }
  }

  /** Every request goes to a random replica, so a normal read suffices. */
  readElsewhere(from: number): Promise<readonly StoredLogEntry[]> {
    return this.read(from);
  }

  async #readAny(from: number): Promise<readonly StoredLogEntry[]> {
    const found: StoredLogEntry[] = [];
    let bytesRead = 0;
    for (const message of await this.#reader.messages(this.#names.entries, from, READ_COUNT, READ_BYTES)) {
      const before = found.at(-1)?.position ?? message.seq - 1;
      // Stop at a gap. Another replica may have the entries that this one has lost.
      if (message.seq !== before + 1) break;
      const bytes = await this.#join(message);
      if (bytes === undefined) break;
      found.push({ position: message.seq, bytes });
      bytesRead += bytes.length;
      if (bytesRead >= READ_BYTES) break;
    }
    return found;
  }

  /** Reassembles the bytes of an entry. Returns undefined if a piece is missing. */
  async #join({ data, header }: StoredMsg): Promise<Uint8Array | undefined> {
    const location = header.get(PIECES);
    if (location === "") return data;
    const [below = "", count] = location.split(" ");
    const chunks: Uint8Array[] = [];
    for (let number = 0; number < Number(count); number++) {
      const chunk = await this.#chunks.read(`${below}.${number}`);
      if (chunk === undefined) return undefined;
      chunks.push(chunk);
    }
    return Buffer.concat([...chunks, data]);
  }

  async trim(upTo: number): Promise<void> {
    const { first, last } = await this.range();
    const kept = Math.min(upTo + 1, last);
    if (kept > first) await this.#cut(kept);
    for (const position of await this.#positionsIn("entry"))
      if (position < kept) await this.#chunks.remove(`entry.${position}`);
  }

  /**
   * Returns the value that all callers agree on for `name`. The oldest message on the subject wins, so every caller gets the
   * first caller's value.
   */
  async agree(name: string, value: Uint8Array): Promise<Uint8Array> {
    const found = await this.recall(name);
    if (found !== undefined) return found;
    await this.#chunks.write(valueSubject(name), value);
    return (await this.recall(name)) ?? value;
  }

  async recall(name: string): Promise<Uint8Array | undefined> {
    const { files, filePrefix } = this.#names;
    return (await this.#reader.oldest(files, `${filePrefix}.${valueSubject(name)}`))?.data;
  }

  async close(): Promise<void> {
    await Promise.all([this.#writer.close(), this.#reader.close()]);
  }
}

function valueSubject(name: string): string {
  return `value.${encodeSubjectToken(name)}`;
}
