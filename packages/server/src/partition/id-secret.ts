/**
 * The data remembers with which secret its ids are derived from keys. Under another secret, a call with an idempotency key that was used
 * before would get another id, and run again.
 */

import { createHmac } from "node:crypto";

import { documentKey, type DocumentChange, type Tables } from "@holdfast/engine";
import { HoldfastError } from "@holdfast/protocol";

const DOCUMENT = "ids-secret";
const ROW = documentKey(DOCUMENT);
const MARK_LENGTH = 12;
/** In place of a former secret: there was none. */
const NONE = "none";
/** In place of a former secret, followed by its mark: nobody knows it. With the mark, a forgotten setting excuses no later mistake. */
const LOST = "lost:";

export class IdSecret {
  /** "" for none. */
  readonly current: string;
  /** The secret under which keys may have been used before; "" for none. Undefined if it has not changed, or is lost. */
  readonly former: string | undefined;
  readonly #mark: string;
  readonly #formerMark: string | undefined;

  /** The settings `ids.secret` and `ids.formerSecret`. */
  constructor(current: string, former = "") {
    const isLost = former.startsWith(LOST);
    this.current = current;
    this.former = former === "" || isLost ? undefined : former === NONE ? "" : former;
    this.#mark = markOf(current);
    if (isLost) this.#formerMark = former.slice(LOST.length);
    else if (this.former !== undefined) this.#formerMark = markOf(this.former);
  }

  /** Throws `config-invalid` if the data was written with another secret. Data of older versions does not say, and fits every one. */
  requireFor(tables: Tables): void {
    const stored = tables.documents.get(ROW)?.text;
    if (stored === undefined || stored === this.#mark || stored === this.#formerMark) return;
    const difference =
      stored === NONE
        ? "without ids.secret, and this server has one"
        : `with ${this.current === "" ? "an ids.secret, and this server has none" : "another ids.secret than this server has"}`;
    const message = `The data was written ${difference}: calls with idempotency keys that were used before would run again`;
    const hint =
      stored === NONE
        ? `Remove ids.secret. To introduce it and keep the keys, also set ids.formerSecret=${NONE}.`
        : "Set the same ids.secret as before, and as the other servers. To change it and keep the keys, give the old one as ids.formerSecret. " +
          `If that is lost, ids.formerSecret=${LOST}${stored} forgets the keys.`;
    throw new HoldfastError("config-invalid", {}, { message, hint });
  }

  /** What has to be recorded before an id is derived. Undefined if the data says it already. */
  noteFor(tables: Tables): DocumentChange | undefined {
    return tables.documents.get(ROW)?.text === this.#mark ? undefined : { key: DOCUMENT, text: this.#mark };
  }
}

/** Tells no more about the secret than a derived id does. */
function markOf(secret: string): string {
  if (secret === "") return NONE;
  return createHmac("sha256", secret).update(DOCUMENT).digest("hex").slice(0, MARK_LENGTH);
}
