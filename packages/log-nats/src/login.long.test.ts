import assert from "node:assert/strict";
import { readFileSync, rmSync, writeFileSync } from "node:fs";
import { describe, it, type TestContext } from "node:test";

import type { SharedLogStore } from "@holdfast/storage/shared";
import { natsProgram, NatsServers, TemporaryDirectory, until } from "@holdfast/testkit";
import * as jetstream from "@nats-io/jetstream";
import * as core from "@nats-io/transport-node";

import { NatsClient } from "./connection.ts";
import { openNatsLogStore } from "./nats-entry-store.ts";
import { parseNatsUrl } from "./server-address.ts";
import { NatsOperator } from "./testing/operator.ts";

const withPassword = (secret: string) => `authorization { user: ada, password: "${secret}" }`;
const withToken = (secret: string) => `authorization { token: "${secret}" }`;

async function start(t: TestContext, settings: string) {
  const folder = new TemporaryDirectory();
  const servers = await NatsServers.start(1, { settings: [settings] });
  t.after(() => servers.stop().then(() => folder[Symbol.dispose]()));
  const [server] = servers.all;
  const configuration = readFileSync(`${server.folder}.conf`, "utf8");
  return {
    host: server.address,
    file: folder.file("secret"),
    async restart(next = settings, whileStopped = async () => {}) {
      await server.stop();
      await whileStopped();
      writeFileSync(`${server.folder}.conf`, configuration.replace(settings, next));
      await server.start();
    },
  };
}

/** Waits until both of the store's connections work. */
async function append(store: SharedLogStore, position: number): Promise<void> {
  await until(async () => {
    await store.put(position, Buffer.from("entry")).catch(() => undefined);
    return (await store.range().catch(() => undefined))?.last === position;
  });
}

describe("a NATS login", { skip: natsProgram() === undefined && "needs nats-server" }, () => {
  for (const [kind, login, settings] of [
    ["password", "ada@", withPassword],
    ["token", "", withToken],
  ] as const)
    it(`reads a ${kind} from a file at each connection, and survives a missing file`, async (t) => {
      const { host, file, restart } = await start(t, settings("first one"));
      writeFileSync(file, "first one\n");
      const store = await openNatsLogStore(`nats://${login}${host}?password-file=${file}`);
      t.after(() => store.close());
      rmSync(file);
      await restart();
      await append(store, 1);
      writeFileSync(file, "\uFEFFsecond\r\n");
      await restart(settings("second"));
      await append(store, 2);
    });

  it("names a rejected password as the cause of a failed reconnection", async (t) => {
    const { host, restart } = await start(t, withPassword("first"));
    const store = await openNatsLogStore(`nats://ada:first@${host}`);
    t.after(() => store.close());
    await restart(withPassword("second"));
    await until(async () => /Authorization Violation/.test(await store.range().then(String, String)));
  });

  it("keeps the message size limit while it reconnects", async (t) => {
    const { host, restart } = await start(t, "max_payload: 65536");
    const address = parseNatsUrl(`nats://${host}?connect-timeout=30`);
    assert.equal(address.connection.timeout, 30_000);
    let nats;
    const connect = async (options) => (nats = await core.connect(options));
    const client = await NatsClient.open({ ...core, ...jetstream, connect }, address);
    t.after(() => client.close());
    await restart(undefined, async () => {
      await until(() => nats.info === undefined);
      assert.equal(client.messageBytesMax, 64_512);
    });
  });

  it("calls a password function until the server accepts its result", async (t) => {
    const { host, restart } = await start(t, withPassword("first"));
    let results = [];
    let current = "first";
    const password = async () => results.shift()?.() ?? current;
    const store = await openNatsLogStore(`nats://ada@${host}`, "", undefined, password);
    t.after(() => store.close());
    results = [() => Promise.reject(new Error("outage")), () => new Promise(() => {})];
    current = "second";
    await restart(withPassword("second"));
    await append(store, 1);
  });

  it("rotates a credentials file, in an account that requires size limits", async (t) => {
    const operator = new NatsOperator();
    const [first, second] = [operator.createUser(), operator.createUser()];
    const { host, file, restart } = await start(t, operator.settings());
    writeFileSync(file, first.creds);
    const url = `nats://${host}?creds=${file}`;
    await assert.rejects(openNatsLogStore(url), /Add bytes-max and files-bytes-max/);
    await assert.rejects(openNatsLogStore(`${url}&bytes-max=9000000`), /limit for the stream holdfast-files/);
    const store = await openNatsLogStore(`${url}&bytes-max=9000000&files-bytes-max=2000000`);
    t.after(() => store.close());
    await assert.rejects(store.files.write("large", [Buffer.alloc(3_000_000)]), /maximum bytes/);
    await store.files.write("small", [Buffer.alloc(1_500_000)]);
    writeFileSync(file, first.creds.slice(0, -50));
    await restart();
    await append(store, 1);
    writeFileSync(file, first.creds);
    await restart(operator.settings(first.id));
    await assert.rejects(openNatsLogStore(url), /Authorization Violation/);
    writeFileSync(file, `\uFEFF${second.creds.trim().replaceAll("\n", "\r\n")}`);
    await append(store, 2);
  });

  it("treats a rejected or unreadable secret as temporary, unless it is in the URL", async (t) => {
    const { host, file } = await start(t, withPassword("first"));
    writeFileSync(file, "outdated");
    for (const address of [
      `ada@${host}?password-file=${file}`,
      `${host}?creds=${file}`,
      `${host}?creds=${file}-absent`,
    ])
      await assert.rejects(openNatsLogStore(`nats://${address}`), { name: "LogUnavailableError" });
    await assert.rejects(openNatsLogStore(`nats://ada:outdated@${host}`), { name: "AuthorizationError" });
  });

  it("rejects unusable and conflicting secrets without showing them", async (t) => {
    const { host, file } = await start(t, withPassword("first"));
    writeFileSync(file, "hunter2");
    writeFileSync(`${file}-empty`, "\n");
    for (const [address, message] of [
      [`ada@${host}?password-file=${file}`, /Authorization Violation/],
      [`ada@${host}?password-file=${file}-empty`, /is empty/],
      [`${host}?creds=${file}-absent`, /ENOENT/],
      [`ada:first@${host}?password-file=${file}`, /Authorization Violation/],
      [`hunter2@${host}?creds=${file}`, /cannot be combined/],
      [`${host}?creds=${file}`, /user JWT/],
    ] as const)
      await assert.rejects(
        openNatsLogStore(`nats://${address}`),
        (error: Error) => message.test(error.message) && !error.message.includes("hunter2"),
      );
  });
});
