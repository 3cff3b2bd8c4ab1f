/** Runs a server and the encrypting handlers of both languages, and provides a client in each. */
import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { createHash } from "node:crypto";
import { promisify } from "node:util";

import { connect } from "@holdfast/client";
import { aesGcmCodec, serve, type ServedEndpoint, type ValueCodec, type ValuePlace } from "@holdfast/sdk";
import { Child, EngineProcess, freePort, type Json, TemporaryDirectory } from "@holdfast/testkit";

import { approved, services } from "./encrypted-handlers.ts";

/** Occurs in every value, and in no name. */
export const CARD = "planted-card-4111";
const SETTINGS = { "retry.initialInterval": "10ms", "retry.maxInterval": "1s", "retry.maxAttempts": 10_000 };

/** The IDs of a keyring. The first is current. */
export type Keys = readonly [string, ...string[]];

const keyOf = (id: string): Buffer => createHash("sha256").update(id).digest();
export const codecOf = (ids: Keys): ValueCodec =>
  aesGcmCodec({ keys: Object.fromEntries(ids.map((id) => [id, keyOf(id)])), current: ids[0] });
const variablesOf = (ids: Keys) => ({
  KEYS: ids.map((id) => `${id}:${keyOf(id).toString("base64")}`).join(),
});

/** A client that uses the workflow of the other language. */
interface OrderClient {
  submit(keys: Keys, key: string): Promise<string>;
  /** Returns the items that the workflow writes before it waits for its approval. */
  log(keys: Keys, key: string): Promise<string[]>;
  approve(keys: Keys, key: string): Promise<unknown>;
  result(keys: Keys, key: string): Promise<unknown>;
}

export class EncryptedDeployment implements AsyncDisposable {
  readonly directory = new TemporaryDirectory();
  readonly program = this.directory.file("interop.exe");
  ports = { go: 0, ts: 0 };
  engine!: EngineProcess;
  #go: Child | undefined;
  #ts: ServedEndpoint | undefined;

  /** Replaces the handlers, and kills and restarts the server, so that every invocation is replayed from the disk. */
  async start(go: Keys, ts: Keys): Promise<void> {
    await this.#stop();
    if (this.ports.go === 0) this.ports = { go: await freePort(), ts: await freePort() };
    const args = ["serve", `127.0.0.1:${this.ports.go}`];
    this.#go = new Child({ command: this.program, args, environment: variablesOf(go) });
    this.#ts = await serve({ services, codec: codecOf(ts), port: this.ports.ts, log: () => {} });
    await this.#go.says(/^ready$/m);
    this.engine = await EngineProcess.start({ data: this.directory.file("data"), settings: SETTINGS });
  }

  async admin(path: string, body?: object): Promise<Json> {
    const response = await fetch(this.engine.adminUrl + path, body && post(JSON.stringify(body)));
    assert.ok(response.ok, await response.clone().text());
    return await response.json();
  }

  /** Returns the body of the response. */
  async send(codec: ValueCodec, path: string, value: unknown, place: ValuePlace): Promise<Uint8Array> {
    const body = Buffer.from(codec.encode(value, "value", place)).toString();
    const response = await fetch(this.engine.ingressUrl + path, post(body));
    assert.ok(response.ok, await response.clone().text());
    return await response.bytes();
  }

  async #stop(): Promise<void> {
    await this.engine?.kill();
    await Promise.all([this.#go?.kill(), this.#ts?.close()]);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#stop();
    this.directory[Symbol.dispose]();
  }
}

const post = (body: string) => ({ method: "POST", headers: { "content-type": "application/json" }, body });

export function goClient(deployment: EncryptedDeployment): OrderClient {
  const run = (action: string) => async (keys: Keys, key: string) => {
    const args = [action, deployment.engine.ingressUrl, key, CARD];
    return (await promisify(execFile)(deployment.program, args, { env: variablesOf(keys) })).stdout;
  };
  const log = async (keys: Keys, key: string) => (await run("log")(keys, key)).trim().split("\n");
  return { submit: run("submit"), log, approve: run("approve"), result: run("result") };
}

export function tsClient(deployment: EncryptedDeployment): OrderClient {
  const [service, scope, prefix] = ["go-order", "eu", "/restate/scope/eu"];
  const client = () => connect({ url: deployment.engine.ingressUrl, adminUrl: deployment.engine.adminUrl });
  return {
    async submit(keys, key) {
      const place = { kind: "input", service, handler: "run", key, scope } as const;
      const body = await deployment.send(codecOf(keys), `${prefix}/send/${service}/${key}/run`, CARD, place);
      return JSON.parse(Buffer.from(body).toString()).invocationId;
    },
    async log(keys, key) {
      const items: string[] = [];
      for await (const event of client().stream<string>(`log/${key}`, { scope, codec: codecOf(keys) })) {
        if (event.type !== "item") continue;
        if (event.value === "waiting") break;
        items.push(event.value);
      }
      return items;
    },
    async approve(keys, key) {
      await client().emit(approved, `${CARD} approved`, { key, scope, codec: codecOf(keys) });
      const place = { kind: "promise", service, key, name: "approval", scope } as const;
      await deployment.send(
        codecOf(keys),
        `${prefix}/promises/${service}/${key}/approval/resolve`,
        `${CARD} promise`,
        place,
      );
    },
    async result(keys, key) {
      const response = await fetch(
        `${deployment.engine.ingressUrl}${prefix}/workflow/${service}/${key}/attach`,
      );
      return codecOf(keys).decode(await response.bytes(), {
        kind: "output",
        service,
        handler: "run",
        key,
        scope,
      });
    },
  };
}
