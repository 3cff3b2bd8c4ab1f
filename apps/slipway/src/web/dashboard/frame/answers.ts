/**
 * The last answer to every question that a page has asked. A page that is opened again shows it at once, and asks anew. While a question
 * is on the page, it is asked again when something has changed.
 */

export type Answer<Value> = {
  readonly value: Value | undefined;
  /** Of the last request, if it failed. `value` is then an older one. */
  readonly error: unknown;
};

/** What has changed: all that is known of it. */
export type Change = {
  readonly projectId?: string | undefined;
  readonly environmentId?: string | undefined;
  readonly deploymentId?: string | undefined;
  readonly kind?: string | undefined;
};

type Question = {
  readonly ask: () => Promise<unknown>;
  readonly concerns: (change: Change) => boolean;
};

type Entry = {
  question: Question;
  answer: Answer<unknown>;
  readonly listeners: Set<() => void>;
  /** The request that is under way. */
  asking: Promise<void> | undefined;
  /** Something has changed since that was sent. */
  isOld: boolean;
};

/** Between two requests for the same, ms: a hundred changes in a second are a few requests. */
const REST_MS = 250;
/** Answers that no page shows are forgotten from this number on. */
const KEPT = 60;
const NONE: Answer<never> = { value: undefined, error: undefined };

export class Answers {
  readonly #entries = new Map<string, Entry>();
  readonly #onError: (error: unknown) => void;

  constructor(onError: (error: unknown) => void) {
    this.#onError = onError;
  }

  get(key: string): Answer<unknown> {
    return this.#entries.get(key)?.answer ?? NONE;
  }

  /** Asks, and again after each change that concerns the question, until the returned function is called. */
  watch(key: string, question: Question, listener: () => void): () => void {
    const entry = this.#entries.get(key) ?? this.#add(key, question);
    entry.question = question;
    const isFirst = entry.listeners.size === 0;
    entry.listeners.add(listener);
    if (isFirst) void this.#ask(entry);
    return () => entry.listeners.delete(listener);
  }

  /** Resolves when the pages show the news. */
  async changed(change?: Change): Promise<void> {
    const asked = [...this.#entries.values()].filter(
      ({ listeners, question }) => listeners.size > 0 && (change === undefined || question.concerns(change)),
    );
    await Promise.all(asked.map((entry) => this.#ask(entry)));
  }

  #add(key: string, question: Question): Entry {
    for (const [old, { listeners }] of this.#entries) {
      if (this.#entries.size < KEPT) break;
      if (listeners.size === 0) this.#entries.delete(old);
    }
    const entry = {
      question,
      answer: NONE,
      listeners: new Set<() => void>(),
      asking: undefined,
      isOld: false,
    };
    this.#entries.set(key, entry);
    return entry;
  }

  #ask(entry: Entry): Promise<void> {
    if (entry.asking === undefined) {
      entry.asking = this.#askOnce(entry);
      return entry.asking;
    }
    // What is under way may have been answered before the change.
    entry.isOld = true;
    return entry.asking;
  }

  async #askOnce(entry: Entry): Promise<void> {
    do {
      entry.isOld = false;
      try {
        entry.answer = { value: await entry.question.ask(), error: undefined };
      } catch (error) {
        entry.answer = { value: entry.answer.value, error };
        this.#onError(error);
      }
      for (const listener of entry.listeners) listener();
      if (entry.isOld) await new Promise((resolve) => setTimeout(resolve, REST_MS));
    } while (entry.isOld && entry.listeners.size > 0);
    entry.asking = undefined;
  }
}
