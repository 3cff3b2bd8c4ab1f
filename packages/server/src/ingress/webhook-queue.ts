/**
 * Stores the webhook deliveries that were rejected, or could not be verified, when they arrived. Each partition has its own queue.
 *
 * A delivery consists of documents that one record writes and one record removes. The state machine never interprets them, so
 * an unverified request holds no idempotency key, workflow key or lock. The index in memory changes when a record is proposed
 * or has been applied, and is rebuilt from the documents after a crash.
 */

import { randomBytes } from "node:crypto";

import type { DocumentChange } from "@holdfast/engine";
import { HoldfastError, type HeaderPair, type WebhookQueueFilter } from "@holdfast/protocol";

import { shape, DocumentCodec } from "../base/index.ts";
import { readDocument, type EngineAccess, listDocuments } from "../runtime/index.ts";
import type { InvokeRecord } from "./invoke-record.ts";
import { rejectionToError } from "./outcome-response.ts";
import { withoutSecretHeaders, type WebhookDelivery } from "./webhook-deliveries.ts";

export const WEBHOOK_QUEUE_BYTES_MAX: number = 256 * 1024 * 1024;
/** Bounds the index, and the time that a scan of it takes. */
const DELIVERIES_MAX = 10_000;
/** The approximate size of a delivery's keys and entry. */
const OVERHEAD_BYTES = 512;
/** The number of deliveries that one record changes. */
const SLICE_SIZE = 200;
/** The length of the error message that a delivery retains. */
export const WEBHOOK_ERROR_CHARS = 250;

const [ENTRIES, REQUESTS, BODIES, REPLIES] = [
  "webhook-queue/entries/",
  "webhook-queue/requests/",
  "webhook-queue/bodies/",
  "webhook-queue/replies/",
];

/** Times are in epoch milliseconds. */
type StoredEntry = {
  readonly service: string;
  readonly handler: string;
  readonly key: string;
  readonly receivedAt: number;
  /** The size of all documents of the delivery. */
  readonly bytes: number;
  readonly rejection?: { readonly at: number; readonly message: string } | undefined;
};

export type WebhookQueueEntry = StoredEntry & {
  readonly id: string;
  /** The progress of the attempts. It is not stored. */
  readonly attempts: Attempts;
};

type Attempts = {
  /** The number of failures that were specific to this delivery. */
  failures: number;
  /** The number of polls that found the deployment unreachable while this delivery was the next to start. */
  outages: number;
  /** True if the deployment has responded to another delivery, but not to this one. */
  isIsolated: boolean;
  nextAt: number;
  lastError: string | undefined;
};

type StoredRequest = {
  readonly url: string;
  readonly headers: readonly HeaderPair[];
  /** The names of the headers that the invocation stores, and of those that must be dropped after verification. */
  readonly storedNames: readonly string[];
  readonly secretNames: readonly string[];
  readonly requestId?: string | undefined;
};

export type QueuedWebhook = WebhookDelivery & StoredRequest;

const ENTRY = new DocumentCodec({
  name: "queued webhook delivery",
  shape: shape.object<StoredEntry>({
    service: shape.string,
    handler: shape.string,
    key: shape.string,
    receivedAt: shape.number,
    bytes: shape.number,
    rejection: shape.optional(
      shape.object<NonNullable<StoredEntry["rejection"]>>({ at: shape.number, message: shape.string }),
    ),
  }),
});

const REQUEST = new DocumentCodec({
  name: "queued webhook request",
  shape: shape.object<StoredRequest>({
    url: shape.string,
    headers: shape.array(shape.tuple<HeaderPair>(shape.string, shape.string)),
    storedNames: shape.array(shape.string),
    secretNames: shape.array(shape.string),
    requestId: shape.optional(shape.string),
  }),
});

export class WebhookQueue {
  /** The errors of the entries that this server cannot read. Their documents are left unchanged. */
  readonly unreadable: HoldfastError[] = [];
  readonly #engine: EngineAccess;
  readonly #bytesMax: number;
  /** The durable deliveries by ID, oldest first. */
  readonly #entries = new Map<string, WebhookQueueEntry>();
  /** The IDs of the deliveries whose invocations have been proposed. */
  readonly #starting = new Set<string>();
  /** Both totals include the deliveries that are not durable yet. */
  #count = 0;
  #bytes = 0;
  #sequence = 0;
  #overflowedAt: number | undefined;

  constructor(engine: EngineAccess, bytesMax: number = WEBHOOK_QUEUE_BYTES_MAX) {
    this.#engine = engine;
    this.#bytesMax = bytesMax;
    // Adding partitions never merges two queues, so `DELIVERIES_MAX` bounds this scan.
    for (const { key, text } of listDocuments(engine.tables, ENTRIES, 2 ** 30)) {
      const stored = ENTRY.tryRead(key, text);
      if (stored instanceof HoldfastError) this.unreadable.push(stored);
      else {
        this.#index(key.slice(ENTRIES.length), stored);
        this.#account(stored, 1);
      }
    }
  }

  /** The time when the queue last had no room for a delivery, or evicted a rejected one to make room. */
  get overflowedAt(): number | undefined {
    return this.#overflowedAt;
  }

  /** Returns the matching deliveries, oldest first. */
  select({ id, service, handler, key, status }: WebhookQueueFilter = {}): WebhookQueueEntry[] {
    return [...this.#entries.values()].filter(
      (entry) =>
        entry.id === (id ?? entry.id) &&
        entry.service === (service ?? entry.service) &&
        entry.handler === (handler ?? entry.handler) &&
        entry.key === (key ?? entry.key) &&
        (status === undefined || (status === "rejected") === (entry.rejection !== undefined)),
    );
  }

  /** Returns false if the delivery has been removed, started or changed since `entry` was selected. */
  isCurrent(entry: WebhookQueueEntry): boolean {
    return this.#entries.get(entry.id) === entry && !this.#starting.has(entry.id);
  }

  /**
   * Resolves with the delivery's ID once it is durable, or with undefined if the queue is full. A delivery with a `rejection`
   * uses only free space, because anyone can send one at any time.
   */
  async add(request: QueuedWebhook, rejection?: StoredEntry["rejection"]): Promise<string | undefined> {
    if (this.#engine.isPassive) throw new HoldfastError("passive");
    // The engine accepts documents after it has stopped accepting calls, so they could use up the disk reserve.
    if (this.#engine.health().refusal !== undefined) {
      const reason = "the verifier is unavailable, and the server cannot queue the delivery now";
      throw new HoldfastError("verification-unavailable", { reason });
    }
    const { service, handler, key, receivedAt, body, ...rest } = request;
    const headers = rejection === undefined ? rest.headers : this.#headersWithoutSecrets(request, rest);
    const requestText = REQUEST.write({ ...rest, headers });
    const bytes = OVERHEAD_BYTES + Buffer.byteLength(key + requestText) + 4 * Math.ceil(body.length / 3);
    const evicted = this.#evictionsFor(bytes);
    // An evicted delivery may be genuine, for example if the handler has the wrong secret.
    if (evicted?.length !== 0) this.#overflowedAt = this.#engine.now();
    if (evicted === undefined || (rejection !== undefined && evicted.length > 0)) return undefined;
    const stored = { service, handler, key, receivedAt, bytes, rejection };
    const id = this.#newId(receivedAt);
    this.#account(stored, 1);
    try {
      await this.remove(evicted, [
        { key: ENTRIES + id, text: ENTRY.write(stored) },
        { key: REQUESTS + id, text: requestText },
        { key: BODIES + id, text: Buffer.from(body.buffer, body.byteOffset, body.length).toString("base64") },
      ]);
    } catch (error) {
      this.#account(stored, -1);
      throw error;
    }
    this.#index(id, stored);
    return id;
  }

  /** Throws `document-unreadable`. */
  read({ id, service, handler, key, receivedAt }: WebhookQueueEntry): QueuedWebhook {
    const body = Buffer.from(readDocument(this.#engine.tables, BODIES + id) ?? "", "base64");
    return { ...this.#storedRequest(id), service, handler, key, receivedAt, body };
  }

  /** The key of the document that receives the outcome of a delivery that was sent to another partition. */
  replyKeyOf({ id }: WebhookQueueEntry): string {
    return REPLIES + id;
  }

  /** Lets a delivery that another partition has rejected be sent again. */
  clearReply(entry: WebhookQueueEntry): Promise<void> {
    return this.#write([{ key: this.replyKeyOf(entry), text: undefined }]);
  }

  /** Proposes the delivery's invocation. The same record removes the delivery, or starts the wait for a reply. */
  async start(entry: WebhookQueueEntry, record: InvokeRecord): Promise<void> {
    const replyTo = record.extras?.replyTo;
    this.#starting.add(entry.id);
    try {
      const changes = replyTo === undefined ? removalOf(entry) : [{ key: replyTo, text: "" }];
      const outcome = await this.#engine.propose(record, changes);
      if (!outcome.ok) throw rejectionToError(outcome);
      if (replyTo === undefined) this.#forget(entry);
    } finally {
      this.#starting.delete(entry.id);
    }
  }

  /** Marks a delivery as rejected, and drops its secret headers. */
  async reject(entry: WebhookQueueEntry, message: string): Promise<void> {
    const request = this.#storedRequest(entry.id);
    const headers = this.#headersWithoutSecrets(entry, request);
    await this.#setRejection([entry], { at: this.#engine.now(), message }, [
      { key: REQUESTS + entry.id, text: REQUEST.write({ ...request, headers }) },
    ]);
  }

  /**
   * Makes the matching rejected deliveries wait for verification again, and returns their number. `audit` is stored with the
   * first change.
   */
  retry(filter: WebhookQueueFilter, audit: () => readonly DocumentChange[]): Promise<number> {
    const rejected = this.select(filter).filter(({ rejection }) => rejection !== undefined);
    return this.#inSlices(rejected, audit, (slice, extra) => this.#setRejection(slice, undefined, extra));
  }

  /** Deletes the matching deliveries, and returns their number. `audit` is stored with the first change. */
  delete(filter: WebhookQueueFilter, audit: () => readonly DocumentChange[]): Promise<number> {
    return this.#inSlices(this.select(filter), audit, (slice, extra) => this.remove(slice, extra));
  }

  /** Skips the deliveries that are already becoming invocations. */
  async #inSlices(
    entries: readonly WebhookQueueEntry[],
    audit: () => readonly DocumentChange[],
    change: (slice: readonly WebhookQueueEntry[], extra: readonly DocumentChange[]) => Promise<void>,
  ): Promise<number> {
    let count = 0;
    for (let at = 0; at < entries.length; at += SLICE_SIZE) {
      const slice = entries
        .slice(at, at + SLICE_SIZE)
        .flatMap(({ id }) => this.#entries.get(id) ?? [])
        .filter(
          (entry) =>
            this.isCurrent(entry) && readDocument(this.#engine.tables, this.replyKeyOf(entry)) === undefined,
        );
      if (slice.length > 0) await change(slice, count === 0 ? audit() : []);
      count += slice.length;
    }
    return count;
  }

  /** Returns the rejected deliveries that must make room for a new one, or undefined if that is not enough. */
  #evictionsFor(bytes: number): WebhookQueueEntry[] | undefined {
    const evicted: WebhookQueueEntry[] = [];
    let excess = this.#bytes + bytes - this.#bytesMax;
    const fits = (): boolean => excess <= 0 && this.#count - evicted.length < DELIVERIES_MAX;
    for (const entry of this.#entries.values()) {
      if (fits()) break;
      if (entry.rejection === undefined) continue;
      evicted.push(entry);
      excess -= entry.bytes;
    }
    return fits() ? evicted : undefined;
  }

  /** The deliveries leave the index first, so that no later record can start or evict them. */
  async remove(entries: readonly WebhookQueueEntry[], extra: readonly DocumentChange[] = []): Promise<void> {
    for (const entry of entries) this.#forget(entry);
    try {
      await this.#write([...entries.flatMap(removalOf), ...extra]);
    } catch (error) {
      for (const entry of entries) {
        this.#entries.set(entry.id, entry);
        this.#account(entry, 1);
      }
      throw error;
    }
  }

  async #setRejection(
    entries: readonly WebhookQueueEntry[],
    rejection: StoredEntry["rejection"],
    extra: readonly DocumentChange[],
  ): Promise<void> {
    const changes = entries.map(({ id, attempts: _attempts, ...stored }) => {
      this.#index(id, { ...stored, rejection });
      return { key: ENTRIES + id, text: ENTRY.write({ ...stored, rejection }) };
    });
    try {
      await this.#write([...changes, ...extra]);
    } catch (error) {
      for (const entry of entries) if (this.#entries.has(entry.id)) this.#entries.set(entry.id, entry);
      throw error;
    }
  }

  /** Resolves once the changes are durable. If it rejects, they were not applied. */
  async #write(changes: readonly DocumentChange[]): Promise<void> {
    const outcome = await this.#engine.propose({ kind: "keep-documents" }, changes);
    if (!outcome.ok) throw rejectionToError(outcome);
  }

  #headersWithoutSecrets(
    { service, handler: name }: Pick<StoredEntry, "service" | "handler">,
    { headers, secretNames }: StoredRequest,
  ): HeaderPair[] {
    const handler = { name, secretHeaders: secretNames };
    return withoutSecretHeaders(this.#engine.tables, { service, handler }, headers);
  }

  #storedRequest(id: string): StoredRequest {
    return REQUEST.read(REQUESTS + id, readDocument(this.#engine.tables, REQUESTS + id) ?? "");
  }

  #index(id: string, stored: StoredEntry): void {
    const attempts = { failures: 0, outages: 0, isIsolated: false, nextAt: 0, lastError: undefined };
    this.#entries.set(id, { ...stored, id, attempts });
  }

  #forget(entry: WebhookQueueEntry): void {
    if (this.#entries.delete(entry.id)) this.#account(entry, -1);
  }

  #account({ bytes }: StoredEntry, sign: 1 | -1): void {
    this.#count += sign;
    this.#bytes += sign * bytes;
  }

  /** IDs sort by the time of arrival, and are unique across partitions and restarts. */
  #newId(receivedAt: number): string {
    const digits = (value: number, length: number): string =>
      Math.floor(value).toString(36).padStart(length, "0");
    this.#sequence = (this.#sequence + 1) % 36 ** 3;
    return `whd_${digits(receivedAt, 9)}${digits(this.#sequence, 3)}${randomBytes(5).toString("hex")}`;
  }
}

function removalOf({ id }: WebhookQueueEntry): DocumentChange[] {
  return [ENTRIES, REQUESTS, BODIES, REPLIES].map((prefix) => ({ key: prefix + id, text: undefined }));
}
