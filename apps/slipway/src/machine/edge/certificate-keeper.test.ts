import assert from "node:assert/strict";
import { mkdirSync, readdirSync, statSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { afterEach, beforeEach, describe, it } from "node:test";

import { makeCertificate, TemporaryDirectory } from "@holdfast/testkit";

import { CertificateKeeper } from "./certificate-keeper.ts";
import type { Certificate } from "./certificate.ts";

const HOUR_MS = 3_600_000;
const DAY_MS = 24 * HOUR_MS;

/** A keeper that looks as often as the test says, at the time that the test says. */
class Rig {
  readonly folder = new TemporaryDirectory();
  readonly orders: string[] = [];
  readonly warnings: string[] = [];
  /** Host names whose state has changed. */
  readonly changes: string[] = [];
  now = Date.now();
  days = 90;
  failure: string | undefined;
  served: readonly Certificate[] = [];
  #wake: () => void = () => undefined;
  #asleep = Promise.withResolvers<void>();
  #keeper: CertificateKeeper | undefined;

  get users(): string {
    return join(this.folder.path, "users");
  }

  /** Starts it, as after a restart of Slipway. Resolves when it has looked. */
  async open(hosts: readonly string[]): Promise<void> {
    this.#keeper?.close();
    mkdirSync(this.users, { recursive: true });
    this.#asleep = Promise.withResolvers();
    this.#keeper = new CertificateKeeper({
      clock: {
        now: () => this.now,
        sleep: (_, signal) =>
          new Promise((resolve, reject) => {
            this.#wake = resolve;
            signal?.addEventListener("abort", () => reject(new Error("closed")));
            this.#asleep.resolve();
          }),
      },
      userFolder: this.users,
      ownFolder: join(this.folder.path, "own"),
      order: (host) => {
        this.orders.push(host);
        if (this.failure !== undefined) return Promise.reject(new Error(this.failure));
        const validUntil = new Date(this.now + this.days * DAY_MS);
        const { cert, key } = makeCertificate({ names: [host], validUntil });
        return Promise.resolve(cert + key);
      },
      hosts: () => hosts,
      onCertificates: (all) => (this.served = all),
      onWarning: (message) => this.warnings.push(message),
    });
    this.#keeper.onChange((changed) => this.changes.push(...changed));
    void this.#keeper.run();
    await this.#asleep.promise;
  }

  get keeper(): CertificateKeeper {
    assert.ok(this.#keeper !== undefined);
    return this.#keeper;
  }

  async after(ms: number): Promise<void> {
    this.now += ms;
    this.#asleep = Promise.withResolvers();
    this.#wake();
    await this.#asleep.promise;
  }

  close(): void {
    this.#keeper?.close();
    this.folder[Symbol.dispose]();
  }
}

describe("certificates", () => {
  let rig: Rig;
  beforeEach(() => (rig = new Rig()));
  afterEach(() => rig.close());
  const hosts = (): readonly string[] => rig.served.map(({ host }) => host).toSorted();

  it("are ordered for what is public, and renewed 30 days before they expire", async () => {
    await rig.open(["shop.localhost", "shop.example", "10.0.0.1", "www.shop.example"]);
    await rig.after(0);
    assert.deepEqual(rig.orders, ["shop.example", "www.shop.example"]);
    assert.deepEqual(hosts(), ["shop.example", "www.shop.example"]);
    const own = join(rig.folder.path, "own");
    for (const name of readdirSync(own)) assert.equal(statSync(join(own, name)).mode & 0o077, 0, name);

    await rig.open(["shop.example"]);
    await rig.after(59 * DAY_MS);
    assert.equal(rig.orders.length, 2);
    await rig.after(2 * DAY_MS);
    assert.deepEqual(rig.orders.slice(2), ["shop.example"]);
  });

  it("are ordered again after a failure, later each time, whether Slipway is restarted or not", async () => {
    rig.failure = "The host name does not lead here";
    await rig.open(["shop.example"]);
    await rig.open(["shop.example"]);
    await rig.after(HOUR_MS - 1);
    assert.equal(rig.orders.length, 1);
    assert.match(
      rig.warnings.join(),
      /No certificate for shop\.example: The host name does not lead here\. .* in 1 h/,
    );
    await rig.after(1);
    assert.equal(rig.orders.length, 2);
    await rig.after(HOUR_MS);
    assert.equal(rig.orders.length, 2);
    rig.failure = undefined;
    await rig.after(HOUR_MS);
    assert.deepEqual(hosts(), ["shop.example"]);
  });

  it("say who has signed them and until when, or why there is none; what has failed can be tried again at once", async () => {
    rig.failure = "The host name does not lead here";
    await rig.open(["shop.example", "shop.internal"]);
    const { problem, retryAt, hint } = rig.keeper.stateOf("shop.example");
    assert.equal(problem, "The host name does not lead here.");
    assert.equal(retryAt, rig.now + HOUR_MS);
    assert.match(hint ?? "", /DNS/);
    assert.match(rig.keeper.stateOf("shop.internal").problem ?? "", /not public/);
    assert.match(rig.keeper.stateOf("blog.example").problem ?? "", /Nothing is live/);

    rig.keeper.retry("shop.example");
    assert.deepEqual(rig.keeper.stateOf("shop.example"), {});
    await rig.after(0);
    assert.equal(rig.keeper.stateOf("shop.example").retryAt, rig.now + 2 * HOUR_MS);
    rig.failure = undefined;
    rig.changes.length = 0;
    rig.keeper.retry("shop.example");
    await rig.after(0);
    assert.deepEqual(rig.changes, ["shop.example"]);
    const { issuer, validUntil = 0, ...rest } = rig.keeper.stateOf("shop.example");
    assert.equal(issuer, "shop.example");
    assert.ok(Math.abs(validUntil - rig.now - 90 * DAY_MS) < DAY_MS);
    assert.deepEqual(rest, {});
  });

  it("of users are replaced by ordered ones when they expire", async () => {
    const validUntil = new Date(rig.now + 10 * DAY_MS);
    const { cert, key } = makeCertificate({ names: ["*.shop.example"], validUntil });
    await rig.open([]);
    writeFileSync(join(rig.users, "shop.pem"), cert + key);
    await rig.open(["www.shop.example"]);
    assert.deepEqual(hosts(), ["*.shop.example"]);
    assert.match(rig.keeper.stateOf("www.shop.example").problem ?? "", /expires soon/);
    assert.deepEqual(rig.orders, []);
    await rig.after(11 * DAY_MS);
    assert.deepEqual(hosts(), ["www.shop.example"]);
    assert.deepEqual(rig.orders, ["www.shop.example"]);
  });

  it("of users come first, are read when they change, and are not ordered", async () => {
    const { cert, key } = makeCertificate({ names: ["*.shop.example"] });
    await rig.open([]);
    assert.deepEqual(hosts(), []);
    writeFileSync(join(rig.users, "shop.pem"), cert);
    await rig.after(0);
    assert.match(rig.warnings.join(), /none of the private keys/);
    writeFileSync(join(rig.users, "shop.key"), key);
    await rig.after(0);
    assert.deepEqual(hosts(), ["*.shop.example"]);
    await rig.open(["www.shop.example"]);
    assert.deepEqual(rig.orders, []);
  });
});
