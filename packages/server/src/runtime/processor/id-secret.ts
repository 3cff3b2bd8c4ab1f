/**
 * Stores a fingerprint of the secret that is used to derive ids from keys, so that a changed secret is detected. With a
 * different secret, a call that reuses an idempotency key would get a different id and run again.
 */

import { createHmac } from "node:crypto";

import { documentRowKey, type DocumentChange, type Tables } from "@holdfast/engine";
import { HoldfastError } from "@holdfast/protocol";

const DOCUMENT = "ids-secret";
const ROW = documentRowKey(DOCUMENT);
const MARK_LENGTH = 12;
/** The value of `ids.formerSecret` which specifies that the data previously had no secret. */
const NONE = "none";
/**
 * The `ids.formerSecret` prefix that declares the former secret lost. The secret's fingerprint must follow the prefix, so
 * that a leftover setting cannot hide a later mistake.
 */
const LOST = "lost:";

export class InvocationIdSecret {
  /** The current secret, or "" if there is none. */
  readonly current: string;
  /**
   * The previous secret under which keys may have been used, or "" if there was none. Undefined if the secret has not
   * changed or the previous one is lost.
   */
  readonly former: string | undefined;
  readonly #mark: string;
  readonly #formerMark: string | undefined;

  /** Takes the values of the settings `ids.secret` and `ids.formerSecret`. */
  constructor(current: string, former = "") {
    const isLost = former.startsWith(LOST);
    this.current = current;
    this.former = former === "" || isLost ? undefined : former === NONE ? "" : former;
    this.#mark = secretFingerprint(current);
    if (isLost) this.#formerMark = former.slice(LOST.length);
    else if (this.former !== undefined) this.#formerMark = secretFingerprint(this.former);
  }

  /**
   * Throws `config-invalid` if the data was written with another secret. Data from older versions has no fingerprint and is
   * compatible with any secret.
   */
  requireFor(tables: Tables): void {
    const stored = tables.documents.get(ROW)?.text;
    if (stored === undefined || stored === this.#mark || stored === this.#formerMark) return;
    const difference =
      stored === NONE
        ? "without ids.secret, but this server has one"
        : `with ${this.current === "" ? "an ids.secret, but this server has none" : "a different ids.secret"}`;
    const message = `The data was written ${difference}: calls that reuse an earlier idempotency key would run again`;
    const hint =
      stored === NONE
        ? `Remove ids.secret. To add a secret and keep existing idempotency keys, also set ids.formerSecret=${NONE}.`
        : "Set ids.secret to its previous value, on all servers. To change it and keep existing idempotency keys, set ids.formerSecret to the old value. " +
          `If the old value is lost, set ids.formerSecret=${LOST}${stored} to discard the keys.`;
    throw new HoldfastError("config-invalid", {}, { message, hint });
  }

  /** Returns the document change that must be recorded before an id is derived, or undefined if it is already recorded. */
  pendingChange(tables: Tables): DocumentChange | undefined {
    return tables.documents.get(ROW)?.text === this.#mark ? undefined : { key: DOCUMENT, text: this.#mark };
  }
}

/** Returns a fingerprint of the secret. It reveals no more about the secret than a derived id does. */
function secretFingerprint(secret: string): string {
  if (secret === "") return NONE;
  return createHmac("sha256", secret).update(DOCUMENT).digest("hex").slice(0, MARK_LENGTH);
}
