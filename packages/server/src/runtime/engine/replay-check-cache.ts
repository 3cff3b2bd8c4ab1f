/**
 * Remembers the release against which an embedded engine has replayed its in-flight invocations.
 *
 * The document exists only while no other code has run since that check. It is written after the check has finished, and a
 * start with other or unnamed code deletes it before the first attempt. A crash can therefore only cause a repeated check.
 */
import { createHash } from "node:crypto";

import type { DocumentChange, Tables } from "@holdfast/engine";

import { readDocument } from "./documents.ts";
import type { EngineOptions } from "./engine-options.ts";

const KEY = "checked-release";
/** A check that leaves more unresolved invocations than this is repeated in full at the next start. */
const UNRESOLVED_MAX = 1_000;

/** `unresolved` lists the invocations that were not found compatible, or could not be resumed. */
type Stored = { readonly fingerprint: string; readonly unresolved: readonly string[] };

export class ReplayCheckCache {
  readonly #tables: Tables;
  /** Covers the manifests too, so that another SDK version or schema counts as other code. Undefined without a release. */
  readonly #fingerprint: string | undefined;

  constructor(tables: Tables, { release, endpoints }: Pick<EngineOptions, "release" | "endpoints">) {
    this.#tables = tables;
    if (!release) return;
    const manifests = Array.from(endpoints?.values() ?? [], ({ manifest }) => manifest);
    this.#fingerprint = createHash("sha256")
      .update(JSON.stringify([release, manifests]))
      .digest("hex");
  }

  /** Returns the invocations that still need a check, or undefined if all do. */
  unresolved(): readonly string[] | undefined {
    const text = readDocument(this.#tables, KEY);
    if (text === undefined) return undefined;
    const stored = JSON.parse(text) as Stored;
    return stored.fingerprint === this.#fingerprint ? stored.unresolved : undefined;
  }

  /** Returns the change that must be durable before the first attempt, if there is one. */
  changeAtStart(): DocumentChange | undefined {
    const isStale = readDocument(this.#tables, KEY) !== undefined && this.unresolved() === undefined;
    return isStale ? { key: KEY, text: undefined } : undefined;
  }

  /** Returns the change that records a finished check, if there is one. */
  changeAfterCheck(unresolved: readonly string[]): DocumentChange | undefined {
    const fingerprint = this.#fingerprint;
    if (fingerprint === undefined || unresolved.length > UNRESOLVED_MAX) return undefined;
    return { key: KEY, text: JSON.stringify({ fingerprint, unresolved } satisfies Stored) };
  }
}
