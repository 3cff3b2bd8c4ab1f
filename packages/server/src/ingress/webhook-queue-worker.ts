/**
 * Verifies queued webhook deliveries, and turns the genuine ones into invocations. One record creates the invocation and
 * removes the delivery, so a crash neither loses nor repeats it. If the invocation belongs to another partition, that record
 * sends it there instead, and the delivery stays in the queue until the partition has accepted it.
 */

import type { ApplyOutcome } from "@holdfast/engine";
import { DAY, HoldfastError, MINUTE, SECOND, truncateText } from "@holdfast/protocol";

import { assignCallPartition, readDocument, type EngineAccess, rejectIfPaused } from "../runtime/index.ts";
import {
  requireHandler,
  requireActiveService,
  requirePublicHandler,
  type ResolvedCall,
} from "./call-target.ts";
import { prepareCall } from "./call.ts";
import { validateCall } from "./invoke-record.ts";
import { rejectionToError } from "./outcome-response.ts";
import { countAcceptedWebhook } from "./webhook-admission.ts";
import { toDeliveryRecord, webhookVerifyLimits, verifyWebhook } from "./webhook-deliveries.ts";
import { WEBHOOK_ERROR_CHARS, type WebhookQueueEntry, type WebhookQueue } from "./webhook-queue.ts";

/** GitHub offers a manual redelivery for as long. */
const REJECTED_RETENTION_MS = 3 * DAY;
const POLL_MS = SECOND;
const RETRY_MS_MAX = MINUTE;
/** These errors are final for the current code and secrets. All others are retried. */
const REJECTIONS: ReadonlySet<string> = new Set([
  "signature-invalid",
  "idempotency-key-invalid",
  "idempotency-conflict",
  "content-type-mismatch",
  "body-invalid-json",
]);

export type WebhookWorkerOptions = {
  readonly jsonDepthMax: number;
  readonly onInternalError: (error: unknown) => void;
};

export class WebhookQueueWorker {
  readonly #engine: EngineAccess;
  readonly #queue: WebhookQueue;
  readonly #options: WebhookWorkerOptions;
  /** The handlers whose deliveries are being processed. Each has its own loop, so that a slow verifier delays no other. */
  readonly #active = new Set<string>();
  #isClosed = false;

  constructor(engine: EngineAccess, queue: WebhookQueue, options: WebhookWorkerOptions) {
    this.#engine = engine;
    this.#queue = queue;
    this.#options = options;
    engine.whenActive(() => void this.#poll());
  }

  [Symbol.dispose](): void {
    this.#isClosed = true;
  }

  async #poll(): Promise<void> {
    for (; !this.#isClosed; await this.#engine.delay(POLL_MS)) {
      const now = this.#engine.now();
      const due = this.#queue
        .select()
        .filter(
          ({ rejection, attempts }) =>
            now >= Math.max(attempts.nextAt, (rejection?.at ?? -Infinity) + REJECTED_RETENTION_MS),
        );
      for (const [name, entries] of Map.groupBy(due, ({ service, handler }) => `${service}/${handler}`)) {
        if (this.#active.has(name)) continue;
        this.#active.add(name);
        void this.#processAll(entries)
          .catch(this.#options.onInternalError)
          .finally(() => this.#active.delete(name));
      }
    }
  }

  /**
   * An outage ends the poll, which preserves the order. A single delivery can look like an outage, because it can crash the
   * handler's process or be rejected by a proxy. The polls therefore also probe the deployment with each other delivery in turn.
   */
  async #processAll(due: readonly WebhookQueueEntry[]): Promise<void> {
    // An isolated delivery may crash the process again, so it comes last.
    const rank = ({ attempts }: WebhookQueueEntry): number => (attempts.isIsolated ? attempts.failures : 0);
    const entries = due.toSorted((a, b) => rank(a) - rank(b));
    const waiting = entries.filter(({ rejection, attempts }) => !rejection && !attempts.isIsolated);
    const blocked = waiting.find(({ attempts }) => attempts.outages > 0);
    const next = blocked && waiting[blocked.attempts.outages % waiting.length];
    const probe = next === blocked ? undefined : next;
    if (blocked !== undefined && probe !== undefined && !(await this.#responds(probe))) {
      blocked.attempts.outages += 1;
      return;
    }
    await this.#processInOrder(entries, probe);
  }

  /** `probe` is a delivery to which the deployment has just responded. */
  async #processInOrder(
    entries: readonly WebhookQueueEntry[],
    probe: WebhookQueueEntry | undefined,
  ): Promise<void> {
    for (const entry of entries) {
      // Failures that involve no I/O would otherwise process the whole queue in one tick.
      await this.#engine.pause("urgent");
      if (this.#isClosed) return;
      if (!this.#queue.isCurrent(entry)) continue;
      try {
        await this.#process(entry);
      } catch (error) {
        if (this.#isClosed) return;
        if (!(error instanceof HoldfastError)) this.#options.onInternalError(error);
        const { attempts } = entry;
        attempts.lastError = messageOf(error);
        // The later deliveries would fail in the same way, so the next poll starts with this one again.
        if (affectsAll(error)) return;
        const isNewLoss = isUnreachable(error) && !attempts.isIsolated;
        if (isNewLoss && probe === undefined) {
          attempts.outages += 1;
          return;
        }
        attempts.isIsolated ||= isNewLoss;
        attempts.nextAt = this.#engine.now() + Math.min(POLL_MS * 2 ** attempts.failures, RETRY_MS_MAX);
        attempts.failures += 1;
        if (isNewLoss && probe !== undefined && !(await this.#responds(probe))) return;
      }
    }
  }

  /** Runs the verifier without starting the delivery. Returns false if that shows no response from the deployment. */
  async #responds(entry: WebhookQueueEntry): Promise<boolean> {
    if (!this.#isPending(entry)) return false;
    try {
      const { handler } = addressOf(this.#engine, entry);
      await verifyWebhook(this.#engine, handler, this.#queue.read(entry), webhookVerifyLimits(0));
      return true;
    } catch (error) {
      // Other errors are reported when the delivery is processed.
      return !isUnreachable(error);
    }
  }

  async #process(entry: WebhookQueueEntry): Promise<void> {
    const queue = this.#queue;
    if (entry.rejection !== undefined) return queue.remove([entry]);
    const reply = readDocument(this.#engine.tables, queue.replyKeyOf(entry));
    try {
      if (reply === undefined) await this.#start(entry);
      else if (reply !== "") await this.#settle(entry, JSON.parse(reply) as ApplyOutcome);
    } catch (error) {
      if (!(error instanceof HoldfastError) || !REJECTIONS.has(error.code)) throw error;
      if (!this.#isPending(entry)) return;
      this.#engine.verifications.rejections.recordRejected(entry, error, this.#engine.now());
      await queue.reject(entry, messageOf(error));
    }
  }

  async #start(entry: WebhookQueueEntry): Promise<void> {
    const [engine, queue] = [this.#engine, this.#queue];
    const address = addressOf(engine, entry);
    const { handler } = address;
    const call = validateCall(
      { ...address, handler: handler.name, kind: handler.kind, flow: {} },
      engine.now(),
    );
    const request = queue.read(entry);
    const { url, body, requestId, storedNames } = request;
    const delivery = await verifyWebhook(engine, handler, request, webhookVerifyLimits(0));
    const stored = request.headers.filter(([name]) => storedNames.includes(name));
    const headers = Object.fromEntries(request.headers);
    const prepared = await prepareCall(
      { engine, principal: undefined, storedHeaders: () => stored },
      { url, headers },
      address,
      {
        idempotencyKey: delivery.idempotencyKey,
        body,
        depthMax: this.#options.jsonDepthMax,
        isRaw: handler.isRaw === true,
        isVerified: true,
      },
    );
    if (!this.#isPending(entry)) return;
    const forwarded = requestId === undefined ? undefined : { requestId };
    const own = toDeliveryRecord(engine, call, delivery, body, prepared, forwarded);
    const replyTo = queue.replyKeyOf(entry);
    const record = assignCallPartition(engine.tables, own, { replyTo }, false);
    rejectIfPaused(engine.tables, record);
    await queue.start(entry, record);
    countAcceptedWebhook(engine, address, headers);
  }

  async #settle(entry: WebhookQueueEntry, outcome: ApplyOutcome): Promise<void> {
    if (outcome.ok) return this.#queue.remove([entry]);
    await this.#queue.clearReply(entry);
    throw rejectionToError(outcome);
  }

  /** Call this after every wait, because an operator may have deleted the delivery in the meantime. */
  #isPending(entry: WebhookQueueEntry): boolean {
    return !this.#isClosed && this.#queue.isCurrent(entry);
  }
}

/** Throws unless the ingress would still verify the delivery. The delivery then waits for a release that restores its handler. */
function addressOf(
  { tables }: EngineAccess,
  { service, handler: name, key }: WebhookQueueEntry,
): ResolvedCall {
  const row = requireActiveService(tables, service);
  const handler = requireHandler(row, name);
  requirePublicHandler(row, handler);
  if (handler.verifies === true) return { service, row, handler, key, mode: "send" };
  throw new HoldfastError("verification-unavailable", { reason: "the handler no longer has a verifier" });
}

function affectsAll(error: unknown): boolean {
  return error instanceof HoldfastError && (error.code === "disk-full" || error.code === "shutting-down");
}

function isUnreachable(error: unknown): boolean {
  return error instanceof HoldfastError && error.details["failure"] === "unreachable";
}

function messageOf(error: unknown): string {
  return error instanceof HoldfastError
    ? truncateText(error.redactedMessage, WEBHOOK_ERROR_CHARS)
    : "Internal error. See the server log";
}
