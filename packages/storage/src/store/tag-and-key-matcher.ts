/** Collects the tags and idempotency keys of invocations that start with a string. */

import { splitTag, type Invocation } from "@holdfast/engine";

import type { TagAndKeyMatches } from "./checkpoint-store.ts";

/** The maximum number of tags, and of invocations. Exact matches may double it, so that prefixes never crowd them out. */
const MATCHES_MAX = 20;

export class TagAndKeyMatcher {
  readonly #text: string;
  /** Set if the string has the form `name=value`. */
  readonly #named: readonly [name: string, value: string] | undefined;
  readonly #tags = new Map<string, TagAndKeyMatches["tags"][number]>();
  readonly #invocations: Array<TagAndKeyMatches["invocations"][number]> = [];

  constructor(text: string) {
    this.#text = text;
    this.#named = splitTag(text);
  }

  /** A stored row with a matching tag contains at least one of these strings, because tags are stored as JSON. */
  get tagTexts(): readonly string[] {
    const ofValue = `":${unclosed(this.#text)}`;
    return this.#named === undefined
      ? [ofValue]
      : [ofValue, `"${this.#named[0]}":${unclosed(this.#named[1])}`];
  }

  add({ id, idempotencyKey, extras }: Readonly<Invocation>): void {
    if (idempotencyKey !== undefined && isAdded(idempotencyKey, this.#text, this.#invocations.length))
      this.#invocations.push({ id, idempotencyKey });
    for (const [name, value] of Object.entries(extras?.tags ?? {})) {
      const prefix = name === this.#named?.[0] ? this.#named[1] : this.#text;
      if (isAdded(value, prefix, this.#tags.size)) this.#tags.set(`${name}=${value}`, { name, value });
    }
  }

  found(): TagAndKeyMatches {
    return { tags: [...this.#tags.values()], invocations: this.#invocations };
  }
}

function isAdded(label: string, prefix: string, count: number): boolean {
  return label.startsWith(prefix) && count < (label === prefix ? 2 : 1) * MATCHES_MAX;
}

/** Returns a JSON string without its closing quote. */
function unclosed(text: string): string {
  return JSON.stringify(text).slice(0, -1);
}
