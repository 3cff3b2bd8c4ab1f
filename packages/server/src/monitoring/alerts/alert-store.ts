/**
 * Reads and writes the documents that store alerts. If the engine cannot accept a change, for example on a full disk or
 * under overload, the change is written later.
 */

import type { DocumentChange } from "@holdfast/engine";
import { HoldfastError } from "@holdfast/protocol";

import { documentText, type EngineAccess, listDocuments } from "../../runtime/index.ts";
import {
  LEGACY_ALERTS_KEY,
  legacyAlertsDocument,
  ALERT_THREAD_PREFIX,
  alertThreadDocument,
  type LegacyAlertState,
  type AlertThread,
} from "./stored-alerts.ts";

/** A receiver has a few hundred threads at most. */
const THREADS_READ_MAX = 20_000;

export type AlertEngine = Pick<EngineAccess, "tables" | "submit" | "whenDurable">;

export class AlertStore {
  readonly #engine: AlertEngine;
  readonly #unwritten = new Map<string, string | undefined>();
  /** The errors of unreadable documents, by document key. These documents are never overwritten. */
  readonly unreadable: Map<string, HoldfastError> = new Map();

  constructor(engine: AlertEngine) {
    this.#engine = engine;
  }

  /** Returns the stored threads, keyed by receiver fingerprint. */
  readThreads(): Map<string, AlertThread[]> {
    const threads = new Map<string, AlertThread[]>();
    for (const { key, text } of listDocuments(this.#engine.tables, ALERT_THREAD_PREFIX, THREADS_READ_MAX)) {
      const [fingerprint = ""] = key.slice(ALERT_THREAD_PREFIX.length).split("/");
      const thread = alertThreadDocument.tryRead(key, text);
      if (thread instanceof HoldfastError) this.unreadable.set(key, thread);
      else threads.set(fingerprint, [...(threads.get(fingerprint) ?? []), thread]);
    }
    return threads;
  }

  readLegacy(): LegacyAlertState {
    const text = documentText(this.#engine.tables, LEGACY_ALERTS_KEY);
    // Release 0.1.0 deleted the document when its queue was empty.
    const state = legacyAlertsDocument.tryRead(LEGACY_ALERTS_KEY, text ?? "[]");
    if (!(state instanceof HoldfastError)) return state;
    this.unreadable.set(LEGACY_ALERTS_KEY, state);
    return { queue: [], isMigrated: true };
  }

  putThread(fingerprint: string, incident: string, thread: AlertThread | undefined): void {
    this.#put(
      `${ALERT_THREAD_PREFIX}${fingerprint}/${incident}`,
      thread && alertThreadDocument.write(thread),
    );
  }

  putLegacy(state: LegacyAlertState): void {
    this.#put(LEGACY_ALERTS_KEY, legacyAlertsDocument.write(state));
  }

  /**
   * Writes all pending changes and `others` in one record, without waiting for it. If the engine rejects the record, the
   * next call retries the changes.
   */
  flush(others: readonly DocumentChange[] = []): void {
    for (const { key, text } of others) this.#unwritten.set(key, text);
    const changes = Array.from(this.#unwritten, ([key, text]) => ({ key, text }));
    if (changes.length === 0) return;
    try {
      this.#engine.submit({ kind: "keep-documents" }, () => {}, undefined, changes);
      this.#unwritten.clear();
    } catch (error) {
      if (!(error instanceof HoldfastError)) throw error;
    }
  }

  /**
   * Resolves to true when alerts may be sent: they are in the log, and this server is still the leader. If the disk is full
   * or the engine is overloaded, it resolves to true even though the alerts are not stored yet, because operators must be
   * notified of those problems too.
   */
  whenStored(signal: AbortSignal): Promise<boolean> {
    if (signal.aborted) return Promise.resolve(false);
    this.flush();
    return new Promise((resolve) => {
      const settle = (maySend: boolean): void => {
        signal.removeEventListener("abort", onAbort);
        resolve(maySend);
      };
      const onAbort = (): void => settle(false);
      signal.addEventListener("abort", onAbort);
      this.#engine.whenDurable(
        () => settle(true),
        ({ code }) => settle(code === "disk-full"),
      );
    });
  }

  #put(key: string, text: string | undefined): void {
    if (!this.unreadable.has(key)) this.#unwritten.set(key, text);
  }
}
