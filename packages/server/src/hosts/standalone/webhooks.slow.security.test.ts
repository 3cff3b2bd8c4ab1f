/** Tests raw input and signed webhooks on a whole server, over both transports and with and without authentication. */

import assert from "node:assert/strict";
import { createHash, createHmac, randomBytes } from "node:crypto";
import { createServer } from "node:http";
import { after, before, describe, it } from "node:test";

import {
  aesGcmCodec,
  fetchHandler,
  handler,
  object,
  raw,
  serve,
  service,
  toNodeHandler,
  verifyStripe,
  workflow,
} from "@holdfast/sdk";
import { TemporaryDirectory, until, type Json } from "@holdfast/testkit";

import { listen } from "../../base/http/testing/loopback.ts";
import { loadConfig } from "./config.ts";
import { startServer } from "./server.ts";

const TOKEN = "0123456789abcdef0123456789abcdef";
const BEARER = { authorization: `Bearer ${TOKEN}` };
const AUTH = {
  "ingress.auth": "token",
  "ingress.tokens": `app=${createHash("sha256").update(TOKEN).digest("hex")}`,
};
const verify = verifyStripe({ secret: "secret" });

function signed(body: string, { secret = "secret", age = 0, headers = {} } = {}) {
  const time = Math.floor(Date.now() / 1000) - age;
  const signature = createHmac("sha256", secret).update(`${time}.${body}`).digest("hex");
  const type = { "content-type": "application/json" };
  return { body, headers: { ...type, "stripe-signature": `t=${time},v1=${signature}`, ...headers } };
}

async function startAll({ settings = {}, isMounted = false, options = {} }) {
  const opened = new AsyncDisposableStack();
  /** The key and the input of each execution. */
  const ran: Array<[string, Buffer]> = [];
  const note = async (ctx) => ran.push([ctx.key, Buffer.from(ctx.rawInput)]);
  const services = [
    service("hooks", {
      bytes: handler({ input: raw }, note),
      named: handler({ input: raw, idempotencyHeader: "X-Id" }, note),
      pass: handler({ input: raw }, (ctx, body) => ctx.call(box.bytes, "inner", body)),
      json: note,
      signed: handler({ input: raw, verify }, note),
      signedJson: handler({ verify }, async (ctx, event: { id: string }) => (await note(ctx), event.id)),
      signedText: handler({ verify, responseType: "text/xml" }, async () => "<Response/>"),
      signedNamed: handler({ input: raw, verify, idempotencyHeader: "x-id" }, note),
      hidden: handler({ input: raw, verify, ingressPrivate: true }, note),
    }),
    workflow("flow", { input: raw }, note),
    workflow("signedFlow", { input: raw, verify }, note, { peek: note }),
  ];
  const box = object("box", {
    bytes: handler({ input: raw }, note),
    signed: handler({ input: raw, verify }, note),
  });
  const { path: data } = opened.use(new TemporaryDirectory());
  const ports = { "ingress.port": 0, "admin.port": 0 };
  const config = loadConfig({
    arguments: { data, ...ports, "ingress.verificationWait": "1m", ...settings },
  });
  const server = opened.adopt(await startServer({ config, onLog: () => {} }), (each) => each.close());
  const served = { log: () => {}, identityKeys: [server.engine.identityKey], ...options };
  const all = [...services, box];
  const handlers = opened.use(new AsyncDisposableStack());
  const mounted = toNodeHandler(fetchHandler(all, served));
  const { url } = isMounted
    ? handlers.use(await listen(createServer((req, res) => void mounted(req, res))))
    : handlers.adopt(await serve({ services: all, port: 0, ...served }), (each) => each.close());
  const request = async (base: string, path: string, init = {}) => {
    const response = await fetch(base + path, { method: "POST", ...init });
    const text = await response.text();
    return {
      status: response.status,
      headers: response.headers,
      json: (text === "" ? {} : JSON.parse(text)) as Json,
    };
  };
  const admin = (path: string, body?: unknown) =>
    request(
      server.adminUrl,
      path,
      body === undefined
        ? { method: "GET" }
        : { body: JSON.stringify(body), headers: { "content-type": "application/json" } },
    );
  assert.equal((await admin("/deployments", { url })).status, 201);
  const post = (path: string, init = {}) => request(server.ingressUrl, path, init);
  const count = async () => (await admin("/invocations?limit=500")).json.items.length;
  return {
    ran,
    post,
    admin,
    count,
    stopHandlers: () => handlers.disposeAsync(),
    [Symbol.asyncDispose]: () => opened.disposeAsync(),
  };
}

for (const [name, setup] of Object.entries({
  "native transport with authentication": { settings: AUTH },
  "mounted handlers without authentication": { isMounted: true },
})) {
  describe(name, () => {
    let all: Awaited<ReturnType<typeof startAll>>;
    before(async () => void (all = await startAll(setup)));
    after(() => all[Symbol.asyncDispose]());

    it("passes any body to raw handlers of every kind, by call and by send", async () => {
      const bodies = {
        "application/x-www-form-urlencoded": Buffer.from("a=1&b=%C3%A9"),
        "application/json": Buffer.from('{"$bytes":"aGk="}'),
        "text/plain": Buffer.alloc(0),
        "image/png": Buffer.from([0xff, 0xfe, 0, 0x80]),
        "application/octet-stream": randomBytes(300_000),
      };
      for (const [index, [type, body]] of Object.entries(bodies).entries()) {
        const init = { body, headers: { ...BEARER, "content-type": type } };
        for (const path of ["/hooks/bytes", "/hooks/pass", "/box/key/bytes", `/flow/${index}/run`])
          assert.equal((await all.post(path, init)).status, 200, `${path} ${type}`);
        const { invocationId } = (await all.post("/hooks/bytes/send", init)).json;
        await all.post(`/restate/attach/${invocationId}`, { method: "GET", headers: BEARER });
        assert.deepEqual(
          all.ran.splice(0).map(([, bytes]) => bytes.equals(body)),
          Array(5).fill(true),
        );
        const [input] = (await all.admin(`/invocations/${invocationId}`)).json.journal;
        if (body.length < 100) assert.deepEqual(input.value.json, { $bytes: body.toString("base64") });
      }
    });

    it("gives a JSON handler the exact bytes, and accepts an operator's string for a raw handler", async () => {
      const body = '{ "amount": 10.0 }\n';
      await all.post("/hooks/json", { body, headers: { ...BEARER, "content-type": "application/json" } });
      assert.equal((await all.admin("/services/box/handlers/bytes/send?key=k", "a=1")).status, 202);
      await all.post("/box/k/bytes", { headers: BEARER });
      assert.deepEqual(
        all.ran.splice(0).map(([, bytes]) => String(bytes)),
        [body, "a=1", ""],
      );
    });

    it("deduplicates by the named header, and compares raw bodies byte by byte", async () => {
      const call = (body, headers) => all.post("/hooks/named", { body, headers: { ...BEARER, ...headers } });
      assert.equal((await call("[1]", { "x-id": "a" })).status, 200);
      assert.equal((await call("[1]", { "idempotency-key": "a" })).status, 200);
      assert.equal((await call("[ 1]", { "x-id": "a" })).json.error, "idempotency-conflict");
      assert.equal((await call("[1]", {})).json.error, "idempotency-key-invalid");
      assert.equal(all.ran.splice(0).length, 1);
    });

    for (const path of ["/hooks/signed", "/hooks/signedJson", "/box/key/signed", "/signedFlow/key/run"]) {
      it(`${path} runs a genuine delivery once, and stores nothing for forged requests`, async () => {
        const body = '{"id":"evt_1", "pending_webhooks": 2}';
        const forged = [
          { body },
          { body, headers: BEARER },
          signed(body, { secret: "guess" }),
          signed(body, { age: 600 }),
          { body, headers: { "x-holdfast-verified": "true" } },
          signed(body, { age: 600, headers: { "x-holdfast-received-at": String(Date.now() - 600_000) } }),
        ];
        const forge = async () => {
          const responses = await Promise.all(
            forged.flatMap((init) => [all.post(path, init), all.post(`${path}/send`, init)]),
          );
          for (const { status, json, headers } of responses)
            assert.deepEqual(
              [status, json.error, headers.get("x-restate-id")],
              [401, "signature-invalid", null],
            );
        };
        const stored = await all.count();
        await forge();
        const [first, twin] = await Promise.all([
          all.post(path, signed(body)),
          all.post(path, signed(body)),
          forge(),
        ]);
        await forge();
        const changed = signed(body.replace("2", "1"), {
          age: 5,
          headers: { ...BEARER, "idempotency-key": "x" },
        });
        const again = await all.post(path, changed);
        assert.deepEqual([first.status, twin.json, again.json], [200, first.json, first.json]);
        assert.equal((await all.post(`${path}/send`, changed)).json.status, "PreviouslyAccepted");
        assert.deepEqual(
          [all.ran.splice(0).map(([, bytes]) => String(bytes)), await all.count()],
          [[body], stored + 1],
        );
        const output = await all.post(`/restate/output/${first.headers.get("x-restate-id")}`, {
          method: "GET",
        });
        assert.equal(output.status, "settings" in setup ? 401 : 404);
      });
    }

    it("starts one workflow run for each delivery to the same URL", async () => {
      for (const id of ["a", "b"]) await all.post("/signedFlow/x:y/run", signed(`{"id":"${id}"}`));
      assert.deepEqual(
        all.ran.splice(0).map(([key]) => key),
        ["x%3Ay:a", "x%3Ay:b"],
      );
    });

    it("starts a workflow run for each request if the verifier returns no ID", async () => {
      for (const body of ["1", "2"]) await all.post("/signedFlow/shop/run", signed(body));
      assert.deepEqual(
        all.ran.splice(0).map(([key, body]) => [key.startsWith("shop:"), String(body)]),
        [
          [true, "1"],
          [true, "2"],
        ],
      );
    });

    it("accepts long delivery IDs, and deduplicates by the whole ID", async () => {
      for (const path of ["/hooks/signed", "/signedFlow/long/run", "/hooks/signedNamed"]) {
        for (const end of ["a", "b", "a"]) {
          const headers = { "x-id": "x".repeat(256) + end };
          const body = JSON.stringify({ id: "x".repeat(100_000) + end });
          assert.equal((await all.post(path, signed(body, { headers }))).status, 200, path);
        }
        assert.equal(all.ran.splice(0).length, 2, path);
      }
    });

    it("names the clock and the tolerance when it rejects an old timestamp", async () => {
      const { json } = await all.post("/hooks/signed", signed("{}", { age: 600 }));
      assert.match(json.message, /clocks .* tolerance/);
    });

    it("prefers the named header to the verifier's ID", async () => {
      const statuses = [];
      for (const headers of [{ "x-id": "1" }, { "x-id": "2" }, { "x-id": "1" }, {}])
        statuses.push((await all.post("/hooks/signedNamed", signed('{"id":"same"}', { headers }))).status);
      assert.deepEqual([statuses, all.ran.splice(0).length], [[200, 200, 200, 400], 2]);
    });

    it("accepts no call options and no operator's call", async () => {
      const attempts = [
        ["/hooks/signed/send?delay=1h", {}],
        ["/hooks/signed?limit-key=a", {}],
        ["/hooks/signed", { "x-holdfast-queue": "priority=3" }],
        ["/hooks/signed", { "x-restate-limit-key": "a" }],
        ["/restate/scope/acme/call/hooks/signed", BEARER],
      ] as const;
      for (const [path, headers] of attempts)
        assert.equal((await all.post(path, signed("{}", { headers }))).json.error, "request-invalid", path);
      assert.equal(
        (await all.admin("/services/hooks/handlers/signed/send", "{}")).json.error,
        "request-invalid",
      );
      const schedule = { name: "unsigned", service: "hooks", handler: "signed", every: "1h" };
      assert.match((await all.admin("/schedules", schedule)).json.message, /only signed requests/);
      assert.deepEqual(all.ran, []);
    });

    if ("settings" in setup) {
      it("requires a token for every other path, even with a valid signature", async () => {
        const paths = [
          "/hooks/bytes",
          "/hooks/hidden",
          "/hooks/absent",
          "/hooks/signed/attach",
          "/hooks/signed/send/x",
          "/hooks/%ff",
          "/signedFlow/key/peek",
          "/box/signed",
          "/restate/lookup",
          "/restate/scope/acme/call/hooks/signed",
        ];
        for (const path of paths)
          assert.equal((await all.post(path, signed("{}"))).json.error, "unauthorized", path);
        assert.equal((await all.post("/hooks/signed", { method: "GET" })).json.error, "unauthorized");
      });
    }

    it("asks the provider to retry while the handlers are down, and stores nothing", async () => {
      const settings = { ...setup.settings, "ingress.verificationWait": "100ms" };
      await using own = await startAll({ ...setup, settings });
      const stored = await own.count();
      await own.stopHandlers();
      const { status, json, headers } = await own.post("/hooks/signed/send", signed('{"id":"late"}'));
      assert.deepEqual(
        [status, json.error, headers.has("retry-after")],
        [503, "verification-unavailable", true],
      );
      assert.doesNotMatch(json.message, /127\.0\.0\.1/);
      assert.equal(await own.count(), stored);
    });
  });
}

it("an encrypting codec accepts a provider's unencrypted bytes only for raw and verified handlers", async () => {
  const codec = aesGcmCodec({ keys: { one: randomBytes(32) }, current: "one" });
  await using all = await startAll({ options: { codec } });
  const body = '{"id":"evt_1"}';
  for (const path of ["/hooks/bytes", "/hooks/pass", "/hooks/signed", "/hooks/signedJson"])
    assert.equal((await all.post(path, signed(body))).json[0], "$encrypted", path);
  assert.deepEqual(
    all.ran.splice(0).map(([, bytes]) => String(bytes)),
    Array(4).fill(body),
  );
  const [inner] = (await all.admin("/invocations?service=box")).json.items;
  assert.equal((await all.admin(`/invocations/${inner.id}`)).json.journal[0].value.json[0], "$encrypted");
  const { invocationId } = (await all.post("/hooks/json/send", signed(body))).json;
  await until(async () => (await all.admin(`/invocations/${invocationId}`)).json.status === "paused");
  assert.deepEqual(all.ran, []);
});

it("a verified handler decrypts the input of a caller that has the key", async () => {
  const codec = aesGcmCodec({ keys: { one: randomBytes(32) }, current: "one" });
  await using all = await startAll({ options: { codec } });
  const place = { service: "hooks", handler: "signedJson", key: "" };
  const body = Buffer.from(codec.encode({ id: "evt_1" }, "input", { kind: "input", ...place })).toString();
  const { json } = await all.post("/hooks/signedJson", signed(body));
  assert.equal(codec.decode(Buffer.from(JSON.stringify(json)), { kind: "output", ...place }), "evt_1");
});

it("a handler with responseType warns once that its provider receives ciphertext", async () => {
  const codec = aesGcmCodec({ keys: { one: randomBytes(32) }, current: "one" });
  const logged: string[] = [];
  const log = ({ message }) => void logged.push(message);
  await using all = await startAll({ options: { codec, log } });
  for (const path of ["/hooks/signedJson", "/hooks/signedText", "/hooks/signedText"])
    assert.equal((await all.post(path, signed("{}"))).json[0], "$encrypted");
  assert.equal(logged.filter((message) => message.includes("responseType has no effect")).length, 1);
});
