/** Sends continuous traffic to the application in `shop-services.ts`, as clients behind a load balancer do. */
import assert from "node:assert/strict";
import { setTimeout as sleep } from "node:timers/promises";

import { type Json, until } from "@holdfast/testkit";

import { post, type ShopMember } from "./shop.ts";

export const ACCOUNTS: readonly string[] = ["ada", "grace", "lee"];
const PAUSE_MS = 40;
/** The number of workflows that are left waiting for their promise, so that each phase inherits some. */
const UNPAID_COUNT = 4;
const PHASE_REQUESTS = 10;

export class ShopLoad implements AsyncDisposable {
  /** The acknowledged requests of each kind. */
  readonly calls: string[] = [];
  readonly sends: string[] = [];
  readonly orders: string[] = [];
  readonly bookings: { readonly id: string; readonly account: string; readonly position: number }[] = [];
  /** The sends without an idempotency key that got no acknowledgement. A client cannot repeat them safely. */
  readonly unknownSends: string[] = [];
  readonly #servers: () => readonly ShopMember[];
  readonly #clients: Promise<unknown>;
  #attemptCount = 0;
  #paidCount = 0;
  #isStopping = false;
  #failure: unknown;

  constructor(servers: () => readonly ShopMember[]) {
    this.#servers = servers;
    const clients = [this.#call, this.#send, this.#book, this.#order].map(async (client) => {
      for (let number = 0; !this.#isStopping; number++) {
        await client.call(this, number);
        await sleep(PAUSE_MS);
      }
    });
    this.#clients = Promise.all(
      clients.map((client) => client.catch((error: unknown) => (this.#failure ??= error))),
    );
  }

  /** Waits until further requests of every kind have been acknowledged. */
  async progress(): Promise<void> {
    const lists = [this.calls, this.sends, this.orders, this.bookings];
    const goals = lists.map(({ length }) => length + PHASE_REQUESTS);
    await until(() => {
      assert.ifError(this.#failure);
      return lists.every(({ length }, index) => length >= (goals[index] as number));
    }, "more acknowledged requests");
  }

  /** Stops the traffic, and resolves the remaining promises. */
  async finish(): Promise<void> {
    await this[Symbol.asyncDispose]();
    assert.ifError(this.#failure);
    while (this.#paidCount < this.orders.length) await this.#pay();
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#isStopping = true;
    await this.#clients;
  }

  async #call(number: number): Promise<void> {
    const id = `call-${number}`;
    assert.equal(await this.#repeat("/mail/deliver", id, id), `deliver ${id}`);
    this.calls.push(id);
  }

  async #send(number: number): Promise<void> {
    const id = `send-${number}`;
    const response = await this.#attempt("/mail/deliver/send", id);
    (response === undefined ? this.unknownSends : this.sends).push(id);
  }

  async #book(number: number): Promise<void> {
    const [id, account] = [`booking-${number}`, accountOf(number)];
    this.bookings.push({ id, account, position: await this.#repeat(`/ledger/${account}/add`, id, id) });
  }

  async #order(number: number): Promise<void> {
    const id = `order-${number}`;
    await this.#repeat(`/order/${id}/run/send`, accountOf(number));
    this.orders.push(id);
    if (this.orders.length - this.#paidCount > UNPAID_COUNT) await this.#pay();
  }

  async #pay(): Promise<void> {
    const id = this.orders[this.#paidCount++];
    await this.#repeat(`/restate/promises/order/${id}/paid/resolve`, `payment ${id}`);
  }

  #repeat(path: string, body: unknown, idempotencyKey?: string): Promise<Json> {
    return until(() => this.#attempt(path, body, idempotencyKey), `a response to ${path}`, {
      pauseMs: PAUSE_MS,
    });
  }

  /** Returns undefined if the connection fails or the server is unavailable. Any other error fails the test. */
  async #attempt(path: string, body: unknown, idempotencyKey?: string): Promise<Json> {
    const servers = this.#servers();
    const { ingressUrl } = servers[this.#attemptCount++ % servers.length] as ShopMember;
    const [status, text] = await post(ingressUrl + path, body, idempotencyKey)
      .then(async (response) => [response.status, await response.text()] as const)
      .catch(() => [undefined, ""] as const);
    if (status === undefined || (status === 503 && !text.includes('"outcome-unknown"'))) return undefined;
    assert.ok(status < 300, `${path}: ${status} ${text}`);
    return JSON.parse(text);
  }
}

function accountOf(number: number): string {
  return ACCOUNTS[number % ACCOUNTS.length] as string;
}
