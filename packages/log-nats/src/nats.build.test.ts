import assert from "node:assert/strict";
import { once } from "node:events";
import { readFileSync, rmSync, statSync, truncateSync, writeFileSync } from "node:fs";
import { type AddressInfo, connect as connectTo, createServer } from "node:net";
import { join } from "node:path";
import { after, before, describe, it, test, type TestContext } from "node:test";

import { LogCorruptError, SHARED_LOG } from "@holdfast/storage";
import { SharedLog, type SharedLogStore } from "@holdfast/storage/shared";
import {
  makeCertificate,
  natsProgram,
  type NatsServer,
  NatsServers,
  temporaryDirectory,
  until,
  withLongTimeouts,
} from "@holdfast/testkit";
import { jetstreamManager, type JetStreamManager } from "@nats-io/jetstream";
import { connect, type NatsConnection } from "@nats-io/transport-node";

import { sequence } from "../../storage/src/log/log.contract.ts";
import { leading, testSharedLogIn } from "../../storage/src/shared/shared-log-store.contract.ts";
import { NatsClient } from "./connection.ts";
import { openNatsLogStore } from "./nats-entry-store.ts";
import { parseNatsUrl } from "./server-address.ts";

test("an address has servers, a login, a name and options", () => {
  const { login, ...address } = parseNatsUrl("nats://me:a%40b@one:1,two:2/mine?replicas=5&bytes-max=1000");
  assert.deepEqual([login.readPassword, login.timeoutMs], [undefined, 2_000]);
  assert.deepEqual(address, {
    connection: { servers: ["one:1", "two:2"], user: "me", pass: "a@b" },
    name: "mine",
    replicas: 5,
    bytesMax: 1000,
    allowOldServers: false,
  });
  const { connection, name } = parseNatsUrl(" tls://secret@[::1]:4222\n");
  assert.deepEqual([connection, name], [{ servers: ["[::1]:4222"], token: "secret", tls: {} }, "holdfast"]);
  for (const [url, message] of [
    ["http://me:secret@one", /must have the form nats:/],
    ["nats://me:secret@one/a.b", /use only letters/],
    ["nats://me:secret@one/?replica=1", /Unknown option "replica".* Valid options: replicas/],
    ["nats://me:secret@one/?replicas=none", /positive integer/],
    ["nats://me:secret%@one", /% is %25/],
    ...["@", "/", "/a?"].map((inside) => [`nats://me:1${inside}secret@one/mine`, /percent-encoded/] as const),
  ] as const)
    assert.throws(
      () => parseNatsUrl(url),
      (error: Error) => message.test(error.message) && !error.message.includes("secret"),
    );
});

if (natsProgram() === undefined) {
  it("a shared log in NATS JetStream", (t) =>
    t.skip("needs a server: go install github.com/nats-io/nats-server/v2@v2.15.3"));
} else {
  for (const count of [1, 3]) {
    describe(`with ${count === 1 ? "a NATS server" : "three NATS servers"}`, () => {
      let servers: NatsServers;
      let client: NatsConnection;
      let manager: JetStreamManager;

      before(async () => {
        servers = await NatsServers.start(count);
        client = await connect({ servers: [...servers.hosts], maxReconnectAttempts: -1 });
        manager = await jetstreamManager(client);
      });
      after(async () => {
        await client.close();
        await servers.stop();
      });

      testSharedLogIn("NATS JetStream", (name) => openNatsLogStore(withLongTimeouts(servers.url(name))));

      it("a log has as many copies as there are servers", async (t) => {
        await openFor(t, servers.url("copies"));
        for (const stream of ["copies-entries", "copies-files"])
          assert.equal((await manager.streams.info(stream)).config.num_replicas, count);
      });

      it("a full log rejects writes, and accepts them again after a trim", async (t) => {
        const store = await openFor(t, `${servers.url("full")}?bytes-max=100000`);
        const entry = Buffer.alloc(9_000, "entry");
        let position = 1;
        while ((await store.put(position, entry)) === "stored") position++;
        assert.equal(await store.put(position, entry), "full");
        assert.deepEqual(await store.range(), { first: 1, last: position - 1 });
        await store.trim(5);
        assert.equal(await store.put(position, entry), "stored");
      });

      it("a wrong password is rejected immediately", async () => {
        const settings = ["authorization { user: me, password: right }"];
        const guarded = await NatsServers.start(count, { settings });
        try {
          const url = guarded.url("guarded").replace("//", "//me:wrong@");
          await assert.rejects(openNatsLogStore(url), /authorization violation/i);
          await (await openNatsLogStore(url.replace("wrong", "right"))).close();
        } finally {
          await guarded.stop();
        }
      });

      it("servers that start concurrently open the same new log", async (t) => {
        for (let round = 0; round < 5; round++) {
          const url = servers.url(`together-${round}`);
          const agreed = [1, 2, 3].map(async (number) => {
            const store = await openFor(t, url);
            return (await store.agree("value", Uint8Array.of(number)))[0];
          });
          assert.equal(new Set(await Promise.all(agreed)).size, 1);
        }
      });

      it("a stream that has disappeared is reported and not recreated", async (t) => {
        for (const lost of ["entries", "files"]) {
          const url = servers.url(`lost-${lost}`);
          const store = await openFor(t, url);
          const log = await leading(store);
          await manager.streams.delete(`lost-${lost}-${lost}`);
          await assert.rejects(openNatsLogStore(url), new RegExp(`lost-${lost}-${lost} is missing`));
          if (lost === "files") continue;
          await assert.rejects(appendTo(log), /lost-entries-entries no longer exists/);
          // This makes the CLI show the advice for a shared log instead of that for a data directory.
          await assert.rejects(
            store.range(),
            (error) => error instanceof LogCorruptError && error.report.file === SHARED_LOG,
          );
        }
      });

      it("a trimmed log has gaps from a purge of its files until the next trim", async (t) => {
        const store = await openFor(t, servers.url("unrecorded"));
        for (const position of sequence(1, 5)) await store.put(position, Uint8Array.of(position));
        await store.trim(2);
        assert.equal(await store.hasGaps(), false);
        // The purge removes the record of the trim, so a new server expects the log to start at position 1.
        await manager.streams.purge("unrecorded-files");
        assert.equal(await store.hasGaps(), true);
        await store.trim(3);
        assert.equal(await store.hasGaps(), false);
        assert.deepEqual(await (await openFor(t, servers.url("unrecorded"))).range(), { first: 4, last: 5 });
      });

      it("a stream that discards old messages is rejected", async () => {
        await manager.streams.add({
          name: "forgetful-entries",
          subjects: ["forgetful.entries"],
          max_age: 1e12,
        });
        await assert.rejects(
          openNatsLogStore(servers.url("forgetful")),
          /its discard is old, but must be new/,
        );
      });

      it("appends continue after the stream's leader is killed", async (t) => {
        const store = await openFor(t, servers.url("killed"), { stopsServer: true });
        const log = await leading(store);
        const killed = await leaderOf("killed-entries");
        await appendTo(log);
        const tail = log.tail();
        await killed.kill();
        const waiting = appendTo(log);
        // The other two servers continue without it.
        if (count === 3) assert.equal(await waiting, "ok");
        await killed.start();
        assert.equal(await waiting, "ok");
        assert.equal(log.tail(), tail + 1);
        await servers.areHealthy();
        await log.close();
      });

      const leaderOf = async (stream: string): Promise<NatsServer> => {
        const { cluster } = await manager.streams.info(stream);
        const found = servers.all.find(({ name }) => name === cluster?.leader) ?? servers.all[0];
        assert.ok(found);
        return found;
      };

      if (count === 1) return;

      it("a server that is partitioned from the others is not trusted", async (t) => {
        const leader = await leaderOf("copies-entries");
        const store = await openFor(t, `nats://127.0.0.1:${leader.port}/copies`, { stopsServer: true });
        const others = servers.all.filter((server) => server !== leader);
        for (const server of others) server.signal("SIGSTOP");
        await until(() =>
          store.range().then(
            () => false,
            (error: unknown) => /cannot reach a majority/.test(String(error)),
          ),
        );
        for (const server of others) server.signal("SIGCONT");
        await until(() => store.put(1, Buffer.from("entry")).then(Boolean, () => false));
        assert.deepEqual(await store.range(), { first: 1, last: 1 });
      });

      /** Makes this server the stream's leader, and returns how many of the first `entries` entries it cannot read. */
      const lostBy = (server: NatsServer, stream: string, entries: number): Promise<number> => {
        const wish = JSON.stringify({ placement: { preferred: server.name } });
        return until(
          async () => {
            try {
              if ((await leaderOf(stream)) === server) {
                const read = sequence(1, entries).map((seq) => manager.streams.getMessage(stream, { seq }));
                return (await Promise.all(read)).filter((message) => message === null).length;
              }
              await client.request(`$JS.API.STREAM.LEADER.STEPDOWN.${stream}`, wish);
            } catch {
              // There is no leader for a moment.
            }
            return undefined;
          },
          `${server.name} leads`,
          { pauseMs: 500 },
        );
      };

      // NATS reports such a replica as healthy and does not repair it.
      for (const [damage, harm] of [
        ["with a changed bit", changeBit],
        ["that was cut in half", cutInHalf],
        ["without its first file", remove],
      ] as const) {
        it(`the whole log is readable when the leader is a replica ${damage}`, async (t) => {
          const stream = `${harm.name}-entries`;
          const store = await openFor(t, servers.url(harm.name), { stopsServer: true });
          const log = await leading(store);
          // These fill two files.
          for (let entry = 0; entry < 100; entry++) await appendTo(log, 100_000);
          const leader = await leaderOf(stream);
          const damaged = servers.all.find((server) => server !== leader) ?? leader;
          await damaged.stop();
          harm(damaged.firstFileOf(stream));
          await damaged.start();
          await servers.areHealthy();
          assert.notEqual(await lostBy(damaged, stream, 101), 0);

          assert.equal(await appendTo(log), "ok");
          const other = await openFor(t, servers.url(harm.name), { stopsServer: true });
          // The damaged leader must step down, or other replicas would lose the same entries when they catch up from it.
          if (harm !== changeBit) {
            assert.deepEqual(await other.range(), { first: 1, last: 102 });
            await until(async () => (await leaderOf(stream).catch(() => damaged)) !== damaged);
          }
          const reader = await SharedLog.open({ store: other, writer: "reader", edition: 1 });
          for (let round = 0; round < 10; round++) {
            const positions = [];
            for await (const { position } of reader.read(1)) positions.push(position);
            assert.deepEqual(positions, sequence(1, 102));
          }

          // Rebuild the replica as docs/reference/log-backends.md describes.
          await damaged.stop();
          rmSync(damaged.folder, { recursive: true });
          await damaged.start();
          await servers.areHealthy();
          assert.equal(await lostBy(damaged, stream, 102), 0);
        });
      }
    });
  }

  it("the login and the certificate from the address are used", async (t) => {
    const file = (name: string): string => join(directory, name);
    const directory = temporaryDirectory(t);
    const { cert, key } = makeCertificate({ names: ["localhost"] });
    writeFileSync(file("cert.pem"), cert);
    writeFileSync(file("key.pem"), key);
    const servers = await NatsServers.start(1, {
      settings: [
        `tls { cert_file: "${file("cert.pem")}", key_file: "${file("key.pem")}" }`,
        'authorization { user: "me", password: "a@b" }',
      ],
    });
    t.after(() => servers.stop());
    const host = `localhost:${servers.all[0]?.port}`;
    const store = await openFor(t, `tls://me:a%40b@${host}?ca=${file("cert.pem")}`);
    assert.equal(await store.put(1, Buffer.from("entry")), "stored");
    await assert.rejects(
      openNatsLogStore(`tls://me:wrong@${host}?ca=${file("cert.pem")}`),
      /authorization violation/i,
    );
    await assert.rejects(openNatsLogStore(`tls://me:a%40b@${host}`), /certificate/);
  });

  it("append-timeout lets a write outlast the default timeout", async (t) => {
    const servers = await NatsServers.start(1);
    t.after(() => servers.stop());
    const patient = await openFor(t, servers.url("patient"));
    const standard = await openFor(t, servers.url("standard"), { stopsServer: true });
    servers.all[0].signal("SIGSTOP");
    const stored = patient.put(1, Buffer.from("entry"));
    await assert.rejects(standard.put(1, Buffer.from("entry")), /timeout|timed out/i);
    servers.all[0].signal("SIGCONT");
    assert.equal(await stored, "stored");
  });

  it("append-timeout also applies to the pieces of a large entry", async (t) => {
    const servers = await NatsServers.start(1);
    t.after(() => servers.stop());
    const store = await openFor(t, servers.url("pieces"));
    const publish = t.mock.method(NatsClient.prototype, "publish");
    assert.equal(await store.put(1, Buffer.alloc(2 ** 20 + 1)), "stored");
    const isRaised = publish.mock.calls.map(({ arguments: [, , { timeout }] }) => timeout >= 60_000);
    assert.deepEqual(isRaised, [true, true]);
  });

  it("the local address is correct behind a proxy", async (t) => {
    const servers = await NatsServers.start(1);
    t.after(() => servers.stop());
    const proxy = createServer((near) => {
      const far = connectTo({ host: "127.0.0.1", port: servers.all[0].port, localAddress: "127.0.0.2" });
      near.on("error", () => far.destroy()).pipe(far);
      far.on("error", () => near.destroy()).pipe(near);
    });
    await once(proxy.listen(0, "127.0.0.1"), "listening");
    t.after(() => proxy.close());
    const store = await openNatsLogStore(`nats://127.0.0.1:${(proxy.address() as AddressInfo).port}/proxied`);
    await store.close();
    assert.equal(store.localAddress, "127.0.0.1");
  });

  it("servers without JetStream are rejected with a suggested fix", async (t) => {
    const servers = await NatsServers.start(1, { storage: ["enabled: false"] });
    t.after(() => servers.stop());
    await assert.rejects(
      openNatsLogStore(servers.url("any")),
      /JetStream is not enabled .*start them with -js/,
    );
  });
}

it("old servers are rejected with a suggested fix", async (t) => {
  const server = createServer((socket) => {
    socket.write(`INFO ${JSON.stringify({ version: "2.15.2", max_payload: 1_000_000, headers: true })}\r\n`);
    socket.on("data", (data) => data.includes("PING") && socket.write("PONG\r\n"));
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  t.after(() => server.close());
  const { port } = server.address() as AddressInfo;
  await assert.rejects(
    openNatsLogStore(`nats://127.0.0.1:${port}`),
    /version 2\.15\.2.*Upgrade all servers to 2\.15\.3/,
  );
});

/** A test that stops a server needs the default timeouts, because NATS then drops writes silently. */
async function openFor(t: TestContext, url: string, { stopsServer = false } = {}): Promise<SharedLogStore> {
  const store = await openNatsLogStore(stopsServer ? url : withLongTimeouts(url));
  t.after(() => store.close());
  return store;
}

function appendTo(log: SharedLog, bytes = 1_000): Promise<string> {
  return log.append({ position: log.tail() + 1, payload: new Uint8Array(bytes) }, log.tail());
}

function changeBit(file: string): void {
  const bytes = readFileSync(file);
  const middle = Math.floor(bytes.length / 2);
  bytes.writeUInt8(bytes.readUInt8(middle) ^ 1, middle);
  writeFileSync(file, bytes);
}

function cutInHalf(file: string): void {
  truncateSync(file, Math.floor(statSync(file).size / 2));
}

function remove(file: string): void {
  rmSync(file);
}
