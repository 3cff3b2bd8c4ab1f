/**
 * Posts messages to one address, in their order, until each has arrived. It knows nothing of what they say.
 *
 * What has not arrived is a document of the engine, so a restart or another leader goes on with it. A crash between the receiver's
 * answer and the note of it sends that message again, with the same `id`. The address is a secret, and is in no text.
 */

import type { DocumentChange } from "@holdfast/engine";
import { HoldfastError } from "@holdfast/protocol";

import type { Clock } from "../base/clock.ts";
import { documentText, keepDocuments } from "../engine/documents.ts";
import type { EngineAccess } from "../engine/engine-access.ts";

export const WEBHOOK_FAILS = "webhook-fails";

const KEY = "webhook/incidents";
const ANSWER_MS_MAX = 10_000;
/** The wait after a failure doubles from the first time to the second, ms. */
const WAIT_MS_MIN = 2_000;
const WAIT_MS_MAX = 60_000;
/** Failures in a row that are a problem. */
const FAILURES_TOLD = 3;
/** Beyond this number, the oldest messages are given up. */
const WAITING_MAX = 200;
/** The receiver refuses this message, and may take the next. */
const REFUSALS = new Set([400, 413, 422]);

/** Sent as JSON. Chat tools show `text`. */
export type WebhookMessage = {
  readonly id: string;
  readonly text: string;
  readonly [field: string]: unknown;
};

export type WebhookEngine = Pick<EngineAccess, "tables" | "submit" | "whenDurable">;
export type WebhookOptions = {
  /** Checked by `checkWebAddress`. A user and a password in it are sent as basic authentication. */
  readonly url: string;
  readonly clock: Pick<Clock, "after">;
};

export class Webhook {
  readonly #engine: WebhookEngine;
  readonly #options: WebhookOptions;
  readonly #closing = new AbortController();
  #waiting: readonly WebhookMessage[];
  #sending: Promise<void> | undefined;
  #stopWait: (() => void) | undefined;
  #failures = 0;
  #problem: string | undefined;

  constructor(engine: WebhookEngine, options: WebhookOptions) {
    this.#engine = engine;
    this.#options = options;
    this.#waiting = JSON.parse(documentText(engine.tables, KEY) ?? "[]") as WebhookMessage[];
    this.#goOn();
  }

  /** `changes` are stored in the same record: the sender's own note that these are on their way. */
  send(messages: readonly WebhookMessage[], changes: readonly DocumentChange[] = []): void {
    this.#keep([...this.#waiting, ...messages].slice(-WAITING_MAX), changes);
    this.#goOn();
  }

  problems(): ReadonlyArray<{ readonly code: string; readonly message: string }> {
    return this.#problem === undefined ? [] : [{ code: WEBHOOK_FAILS, message: this.#problem }];
  }

  /** Call before the engine closes. A message that is under way gets a moment for its answer, so that it is not sent twice. */
  async close(): Promise<void> {
    this.#stopWait?.();
    this.#stopWait = () => {};
    const late = setTimeout(() => this.#closing.abort(), WAIT_MS_MIN);
    await this.#sending;
    clearTimeout(late);
  }

  #keep(waiting: readonly WebhookMessage[], changes: readonly DocumentChange[] = []): void {
    this.#waiting = waiting;
    const text = waiting.length === 0 ? undefined : JSON.stringify(waiting);
    keepDocuments(this.#engine, [...changes, { key: KEY, text }]);
  }

  #goOn(): void {
    const [next] = this.#waiting;
    if (next === undefined || this.#sending !== undefined || this.#stopWait !== undefined) return;
    this.#sending = this.#deliver(next).then(() => {
      this.#sending = undefined;
      this.#goOn();
    });
  }

  async #deliver(message: WebhookMessage): Promise<void> {
    const answer = (await this.#mayLeave()) ? await this.#post(message) : "the server stops";
    const isTaken = typeof answer === "number" && answer >= 200 && answer < 300;
    if (isTaken || (typeof answer === "number" && REFUSALS.has(answer))) {
      this.#failures = 0;
      this.#problem = isTaken
        ? undefined
        : `The webhook has refused a message with status ${answer}. It has to take JSON with a field "text"`;
      this.#keep(this.#waiting.filter((one) => one !== message));
      return;
    }
    const why = typeof answer === "number" ? `it answers with status ${answer}` : answer;
    if (++this.#failures >= FAILURES_TOLD)
      this.#problem = `The webhook takes no messages: ${why}. They are kept and sent again; check its address and the receiver`;
    this.#stopWait ??= this.#options.clock.after(
      Math.min(WAIT_MS_MAX, WAIT_MS_MIN * 2 ** (this.#failures - 1)),
      () => {
        this.#stopWait = undefined;
        this.#goOn();
      },
    );
  }

  /** When the log has the message. Also when the disk is full, because then nothing can be noted, and somebody has to hear of it. */
  #mayLeave(): Promise<boolean> {
    return new Promise((resolve) => {
      const { signal } = this.#closing;
      const answer = (may: boolean): void => {
        signal.removeEventListener("abort", refuse);
        resolve(may);
      };
      const refuse = (): void => answer(false);
      signal.addEventListener("abort", refuse);
      this.#engine.whenDurable(
        () => answer(true),
        ({ code }) => answer(code === "disk-full"),
      );
    });
  }

  /** The status, or why there is none. Errors of `fetch` may name the address, so only their code is used. */
  async #post(message: WebhookMessage): Promise<number | string> {
    try {
      const url = new URL(this.#options.url);
      const user = decodeURIComponent(`${url.username}:${url.password}`);
      [url.username, url.password] = ["", ""];
      const response = await fetch(url, {
        method: "POST",
        headers: {
          "content-type": "application/json",
          ...(user === ":" ? {} : { authorization: `Basic ${Buffer.from(user).toString("base64")}` }),
        },
        body: JSON.stringify(message),
        redirect: "manual",
        signal: AbortSignal.any([this.#closing.signal, AbortSignal.timeout(ANSWER_MS_MAX)]),
      });
      response.body?.cancel().catch(() => {});
      return response.status;
    } catch (error) {
      const { code } = ((error as Error).cause ?? {}) as { code?: unknown };
      return `it does not answer${typeof code === "string" ? ` (${code})` : ""}`;
    }
  }
}

/** Throws `config-invalid`, without the value. "" is none. */
export function checkWebAddress(setting: string, value: string): void {
  if (value === "" || /^https?:$/.test(URL.parse(value)?.protocol ?? "")) return;
  const hint = "It has to begin with https:// or http://.";
  throw new HoldfastError("config-invalid", {}, { message: `${setting} is no web address`, hint });
}

/** Users' text for a chat tool, in which it can neither call a whole channel nor hide a link behind other words. */
export function chatText(text: string): string {
  return text
    .replaceAll("<", "‹")
    .replaceAll("](", "] (")
    .replaceAll(/@(?=all|channel|here|everyone)/gi, "@\u200b");
}
