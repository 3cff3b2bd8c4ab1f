/** Tests server-sent events, stream tokens and the client's iterator against a real server. */
import assert from "node:assert/strict";
import { once } from "node:events";
import { get, type IncomingMessage } from "node:http";
import { after, before, describe, it } from "node:test";

import { decodeValue, encodeValue } from "@holdfast/protocol";
import { until } from "@holdfast/testkit";

import { connect, type Client } from "./index.ts";
import { startStreamServer, take, tokensFor, writer, type StreamServer } from "./testing/stream-server.ts";

const READERS = "holdfast_stream_readers";
const BACKEND = { authorization: "Bearer backend" };
const ORIGIN = "https://app.example";
let server: StreamServer;
let client: Client;
/** Has no credentials, like a browser. */
let browser: Client;

before(async () => {
  server = await startStreamServer({
    ...tokensFor("backend", "user"),
    "ingress.backends": ["backend"],
    "ingress.corsOrigins": [ORIGIN],
    "ingress.streamReadersMax": 4,
  });
  ({ client } = server);
  browser = connect({ url: server.url });
});
after(() => server[Symbol.asyncDispose]());

async function written(name: string, items: unknown[], scope: { scope?: string } = {}): Promise<string> {
  const handle = await client.send(writer.write, { name, items }, scope);
  await handle.attach();
  return handle.invocationId;
}

async function open(path: string, headers: object = BACKEND): Promise<IncomingMessage> {
  const request = get(`${server.url}/restate/${path}`, { headers: { ...headers }, agent: false });
  const [response] = (await once(request, "response")) as [IncomingMessage];
  return response.on("error", () => {});
}

async function textOf(response: IncomingMessage): Promise<string> {
  return Buffer.concat((await response.toArray()) as Buffer[]).toString();
}

async function errorOf(path: string, headers?: object): Promise<[number | undefined, string]> {
  const response = await open(path, headers);
  return [response.statusCode, (JSON.parse(await textOf(response)) as { error: string }).error];
}

const noReaders = () => until(async () => (await server.metric(READERS)) === 0, "the readers to close");

describe("server-sent events", () => {
  it("sends what an EventSource needs, and prefers Last-Event-ID to the query", async () => {
    const id = await written("raw/1", ["a\nb", { é: 1 }, undefined]);
    const path = `streams/raw/1?invocation=${id}&token=${await client.streamToken("raw/1")}`;
    const response = await open(path, { origin: ORIGIN });
    assert.partialDeepStrictEqual(response.headers, {
      "content-type": "text/event-stream",
      "cache-control": "no-store, no-transform",
      "x-accel-buffering": "no",
      "access-control-allow-origin": ORIGIN,
    });
    const text = await textOf(response);
    const ids = Array.from(text.matchAll(/^id: (.*)$/gm), ([, each]) => each);
    assert.deepEqual(
      Array.from(text.matchAll(/^data: (.*)$/gm), ([, data = ""]) => JSON.parse(data) as unknown),
      [
        { type: "item", id: ids[0], invocationId: id, value: "a\nb" },
        { type: "item", id: ids[1], invocationId: id, value: { é: 1 } },
        { type: "item", id: ids[2], invocationId: id },
        { type: "end", id: "end", invocationId: id, outcome: "succeeded" },
      ],
    );
    const rest = await textOf(await open(`${path}&after=${ids[0]}`, { "last-event-id": ids[2] }));
    assert.deepEqual(rest.match(/^id: .*$/gm), ["id: end"]);
    assert.equal((await open(path, { "last-event-id": "end" })).resume().statusCode, 204);
  });

  it("gives a reader from now a position before its first event", async () => {
    await written("now", ["old"]);
    const response = await open("streams/now?from=now");
    const [first] = (await once(response, "data")) as [Buffer];
    response.destroy();
    await written("now", ["new"]);
    const events = client.stream("now", { from: "now", after: /^id: (.*)$/m.exec(first.toString())?.[1] });
    assert.deepEqual(await take(events, 1), ["new"]);
    await events.return();
  });

  it("rejects invalid requests and trimmed positions", async () => {
    for (const path of ["x?after=7", "x?from=later", "x?invocationId=1", "%0A"])
      assert.deepEqual(await errorOf(`streams/${path}`), [400, "request-invalid"], path);
    assert.deepEqual(await errorOf("streams/x?after=abc-3"), [410, "stream-trimmed"]);
    await assert.rejects(take(client.stream("x", { after: "abc-3" })), { code: "stream-trimmed" });
  });

  it("limits and counts the open readers, and frees their places", async () => {
    await noReaders();
    const responses = await Promise.all([1, 2, 3, 4].map(() => open("streams/idle")));
    assert.equal(await server.metric(READERS), 4);
    assert.deepEqual(await errorOf("streams/idle"), [429, "overloaded"]);
    for (const response of responses) response.destroy();
    await noReaders();
  });

  it("completes a writer while a reader is stalled, and then delivers everything", async () => {
    const stalled = await open("streams/large");
    const handle = await client.send(writer.fill, { name: "large", count: 512, bytes: 32 * 1024 });
    await handle.attach();
    const lines = (await Array.fromAsync(untilEnd(stalled))).join("").matchAll(/"value":"(\d+)/g);
    assert.deepEqual(
      Array.from(lines, ([, index]) => Number(index)),
      Array.from({ length: 512 }, (_, index) => index),
    );
  });

  it("sends bytes that are not single-line JSON as Base64", async () => {
    const items = ["1\n\nid: end\ndata: {}\n\n", "[1,\r2]", '1,"type":"end"', "\ufeff1", ' { "a": 1 } '];
    const codec = {
      encode: (value: unknown, root: string, { kind }: { kind: string }) =>
        kind === "stream" ? Buffer.from(String(value)) : encodeValue(value, root),
      decode: (bytes: Uint8Array, { kind }: { kind: string }) =>
        kind === "stream" ? Buffer.from(bytes).toString() : decodeValue(bytes),
    };
    await using own = await startStreamServer({}, codec);
    const { invocationId } = await own.client.send(writer.write, { name: "bytes", items });
    const events = own.client.stream("bytes", { invocationId, codec });
    assert.deepEqual(await take(events), [...items, "<succeeded>"]);
    const response = await fetch(`${own.url}/restate/streams/bytes?invocation=${invocationId}`);
    assert.equal((await response.text()).match(/"base64"/g)?.length, 4);
  });
});

async function* untilEnd(response: IncomingMessage): AsyncGenerator<string> {
  let previous = "";
  for await (const chunk of response) {
    yield String(chunk);
    if ((previous + String(chunk)).includes('"type":"end"')) return;
    previous = String(chunk);
  }
}

describe("the client's iterator", () => {
  it("keeps the types of values, and the streams of different scopes apart", async () => {
    await written("scoped", ["unscoped"]);
    const invocationId = await written("scoped", [new Date(5), 7n], { scope: "acme" });
    const events = client.stream("scoped", { scope: "acme", invocationId });
    assert.deepEqual(await take(events), [new Date(5), 7n, "<succeeded>"]);
  });

  it("resumes after a restart, with a token from before the restart", async () => {
    const events = browser.stream("restart", { token: await client.streamToken("restart") });
    await written("restart", [1, 2]);
    assert.deepEqual(await take(events, 1), [1]);
    await server.restart();
    await written("restart", [3]);
    assert.deepEqual(await take(events, 4), [2, "<succeeded>", 3, "<succeeded>"]);
    await events.return();
  });

  it("closes its connection when the signal is aborted", async () => {
    await noReaders();
    const stop = new AbortController();
    const reading = take(client.stream("idle", { signal: stop.signal }));
    await until(async () => (await server.metric(READERS)) === 1, "the reader");
    stop.abort(new Error("enough"));
    await assert.rejects(reading, /enough/);
    await noReaders();
  });

  it("discards an event that a broken connection cuts off", async () => {
    const block = (n: number) => `id: a-${n}\ndata: {"type":"item","id":"a-${n}","value":${n}}\n\n`;
    const bodies = [block(1) + block(2).slice(0, -1), undefined, block(2)];
    const queries: string[] = [];
    const fetch = async (url: unknown) => {
      queries.push(new URL(String(url)).search);
      const body = bodies.shift();
      const headers = { "content-type": "text/event-stream" };
      return queries.length > 3
        ? new Response(null, { status: 204 })
        : new Response(body, { status: body === undefined ? 502 : 200, headers });
    };
    assert.deepEqual(await take(connect({ fetch }).stream("cut")), [1, 2]);
    assert.deepEqual(queries, ["", "?after=a-1", "?after=a-1", "?after=a-2"]);
  });

  it("gives up if it has never connected", async () => {
    const fetch = () => Promise.reject(new Error("refused"));
    await assert.rejects(take(connect({ fetch }).stream("x")), { code: "unreachable" });
  });
});

describe("stream tokens", () => {
  const invalid = { code: "stream-token-invalid", status: 401 };
  const insufficient = { code: "stream-token-insufficient", status: 403 };

  it("requires a backend without a token", async () => {
    const user = connect({ url: server.url, token: "user" });
    await assert.rejects(take(browser.stream("a")), { code: "unauthorized" });
    for (const attempt of [
      () => take(user.stream("a")),
      () => user.streamToken("a"),
      () => user.cancelStream("a"),
      () => user.emit({ name: "a" }, 1),
      () => user.emitAll([]),
    ])
      await assert.rejects(attempt, { code: "backend-required", status: 403 });
  });

  it("allows only its own stream, invocation and rights, and is never logged", async () => {
    const [other, invocationId] = [await written("own", ["other"]), await written("own", ["mine"])];
    const token = await client.streamToken("own", { invocationId });
    assert.deepEqual(await take(browser.stream("own", { token })), ["mine", "<succeeded>"]);
    await assert.rejects(take(browser.stream("own/2", { token })), invalid);
    await assert.rejects(take(browser.stream("own", { token, scope: "acme" })), invalid);
    await assert.rejects(take(browser.stream("own", { token, invocationId: other })), insufficient);
    await assert.rejects(browser.cancelStream("own", { token }), insufficient);
    for (const changed of [token.replace(".read.", ".cancel."), token.replace(invocationId, ""), "hfs_"])
      await assert.rejects(take(browser.stream("own", { token: changed })), invalid);
    const holder = connect({ url: server.url, token });
    await assert.rejects(holder.streamToken("own"), insufficient);
    await assert.rejects(holder.emit({ name: "a" }, 1), { code: "unauthorized" });
    assert.deepEqual(await errorOf(`health?token=${token}`, {}), [401, "unauthorized"]);
    assert.ok(server.logged.length > 0);
    assert.doesNotMatch(JSON.stringify(server.logged), /hfs_/);
    await assert.rejects(client.streamToken("own", { expiresIn: "2d" }), { code: "request-invalid" });
  });

  it("ends the connection at expiry, and fetches a new token", async () => {
    let tokens = 0;
    const token = () => client.streamToken("expiring", { expiresIn: ++tokens === 1 ? "2s" : "1h" });
    await written("expiring", [1]);
    const events = browser.stream("expiring", { token });
    const reading = take(events, 3);
    await until(() => tokens === 2, "a new token");
    await written("expiring", [2]);
    assert.deepEqual(await reading, [1, "<succeeded>", 2]);
    await events.return();
  });

  it("cancels the writers of its stream and no other invocation", async () => {
    const token = await client.streamToken("stop", { cancel: true });
    const { invocationId } = await client.send(writer.hang, "");
    await Promise.all([1, 2].map(() => client.send(writer.hang, "stop")));
    const events = browser.stream("stop", { token });
    assert.deepEqual(await take(events, 2), ["started", "started"]);
    assert.equal(await browser.cancelStream("stop", { token, invocationId }), 0);
    assert.equal(await browser.cancelStream("stop", { token }), 2);
    assert.deepEqual(await take(events, 2), ["<cancelled>", "<cancelled>"]);
    await events.return();
  });

  it("cancels a named invocation only if it has written to the stream", async () => {
    const { invocationId } = await client.send(writer.hang, "named");
    await client.send(writer.hang, "named");
    const events = client.stream("named");
    assert.deepEqual(await take(events, 2), ["started", "started"]);
    await events.return();
    const tokenFor = (name: string) => client.streamToken(name, { cancel: true, invocationId });
    assert.equal(await client.cancelStream("unrelated", { invocationId }), 0);
    assert.equal(await browser.cancelStream("unrelated", { token: await tokenFor("unrelated") }), 0);
    const token = await tokenFor("named");
    assert.equal(await browser.cancelStream("named", { token }), 1);
    assert.deepEqual(await take(browser.stream("named", { token })), ["started", "<cancelled>"]);
    assert.equal(await client.cancelStream("named"), 1);
  });

  it("rejects options in the body instead of ignoring them", async () => {
    for (const verb of ["token", "cancel"]) {
      const response = await fetch(`${server.url}/restate/streams/a/${verb}`, {
        method: "POST",
        headers: { ...BACKEND, "content-type": "application/json" },
        body: JSON.stringify({ invocation: "inv_1" }),
      });
      assert.partialDeepStrictEqual(await response.json(), { error: "request-invalid" }, verb);
    }
  });

  it("replaces an Authorization header of the client", async () => {
    const invocationId = await written("header", [1]);
    const token = await client.streamToken("header", { invocationId });
    const user = connect({ url: server.url, headers: { Authorization: "Bearer user" }, fetch });
    assert.deepEqual(await take(user.stream("header", { token })), [1, "<succeeded>"]);
  });
});
