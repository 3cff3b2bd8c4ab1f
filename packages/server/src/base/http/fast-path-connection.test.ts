import assert from "node:assert/strict";
import { once } from "node:events";
import { connect, type Socket } from "node:net";
import { after, before, describe, it } from "node:test";

import { until } from "@holdfast/testkit";

import { listenOptions } from "../../ingress/testing/ingress-harness.ts";
import { waitTicks } from "../../runtime/processor/testing/partition-harness.ts";
import type { HttpHandler } from "./http-messages.ts";
import { HttpServer } from "./http-server.ts";
import { ReceiveBudget } from "./receive-budget.ts";
import { readBody } from "./request-body.ts";
import { sendJson } from "./response.ts";

const budget = new ReceiveBudget(1_000_000, "test");

/** Echoes the parsed request. It responds to "/late" after a delay, and never responds to "/never". */
const echo: HttpHandler = (req, res) => {
  readBody(
    req,
    { bytesMax: 100_000, name: "test", budget },
    (body) => {
      const { method, url = "" } = req;
      const by = "body" in req ? "plain" : "node";
      const response = (): void => {
        sendJson(res, 200, { method, url, body: Buffer.from(body).toString(), by });
      };
      const isLate = url.startsWith("/late");
      arrived.push(url);
      if (url.startsWith("/never")) res.on("close", () => gone.push(url));
      else if (isLate) void waitTicks(20).then(response);
      else response();
    },
    (error) => {
      assert.fail(error);
    },
  );
};
const arrived: string[] = [];
const gone: string[] = [];

type Echo = { readonly url: string; readonly body: string; readonly by: "plain" | "node" };

function plain(path: string, body = ""): string {
  return `POST ${path} HTTP/1.1\r\nhost: localhost\r\ncontent-length: ${body.length}\r\n\r\n${body}`;
}

function chunked(path: string, body: string): string {
  const chunk = `${body.length.toString(16)}\r\n${body}\r\n0\r\n\r\n`;
  return `POST ${path} HTTP/1.1\r\nhost: localhost\r\ntransfer-encoding: chunked\r\n\r\n${chunk}`;
}

describe("a plain connection", () => {
  let server: HttpServer;
  before(async () => {
    server = await start(60_000);
  });
  after(() => server.close());

  async function start(idleTimeoutMs: number, connectionsMax = 100): Promise<HttpServer> {
    const limits = { bodyBytesMax: 100_000, budget, connectionsMax, requestTimeoutMs: 60_000, idleTimeoutMs };
    return HttpServer.listen({ ...listenOptions(echo), ...limits });
  }

  async function open(to = server): Promise<Socket> {
    const socket = connect(to.port, "127.0.0.1");
    socket.setNoDelay(true);
    await once(socket, "connect");
    return socket;
  }

  /** Sends the parts in sequence, and reads `count` responses. */
  async function exchange(parts: readonly string[], count: number): Promise<Echo[]> {
    const socket = await open();
    const responses = readAnswers(socket, count);
    for (const part of parts) {
      socket.write(Buffer.from(part, "latin1"));
      await waitTicks(2);
    }
    try {
      return await responses;
    } finally {
      socket.destroy();
    }
  }

  async function readAnswers(socket: Socket, count: number): Promise<Echo[]> {
    let text = "";
    const responses: Echo[] = [];
    for await (const chunk of socket) {
      text += String(chunk);
      for (;;) {
        const end = text.indexOf("\r\n\r\n");
        const length = Number(/content-length: (\d+)/i.exec(text.slice(0, end))?.[1] ?? -1);
        if (end < 0 || length < 0 || text.length < end + 4 + length) break;
        assert.match(text, /^HTTP\/1\.1 200 OK\r\n/);
        responses.push(JSON.parse(text.slice(end + 4, end + 4 + length)) as Echo);
        text = text.slice(end + 4 + length);
      }
      if (responses.length >= count) return responses;
    }
    return responses;
  }

  it("responds to consecutive requests", async () => {
    const responses = await exchange([plain("/a", "1"), plain("/b"), plain("/c", "22")], 3);
    assert.deepEqual(responses, [
      { method: "POST", url: "/a", body: "1", by: "plain" },
      { method: "POST", url: "/b", body: "", by: "plain" },
      { method: "POST", url: "/c", body: "22", by: "plain" },
    ]);
  });

  it("responds to pipelined requests in order, even if the first is slow", async () => {
    const responses = await exchange(
      [plain("/late", "1") + plain("/b", "2") + plain("/late", "3") + plain("/d")],
      4,
    );
    assert.deepEqual(
      responses.map(({ url, body }) => [url, body]),
      [
        ["/late", "1"],
        ["/b", "2"],
        ["/late", "3"],
        ["/d", ""],
      ],
    );
  });

  for (const [name, malformed] of [
    ["head", "GET / HTTP/1.1\r\nno colon\r\n\r\n"],
    ["body", "POST /never HTTP/1.1\r\nhost: localhost\r\ntransfer-encoding: chunked\r\n\r\nzz\r\n"],
  ] as const) {
    it(`rejects a malformed ${name} only if no earlier request is waiting for its response`, async () => {
      for (const [earlier, statuses] of [
        ["/a", ["200", "400"]],
        ["/never-pipelined", []],
      ] as const) {
        const socket = await open();
        let received = "";
        socket.on("data", (chunk) => (received += String(chunk)));
        const closed = once(socket, "close");
        const arrivals = arrived.length;
        socket.write(chunked(earlier, "1"));
        await until(() => (earlier === "/a" ? received !== "" : arrived.length > arrivals));
        socket.write(malformed);
        await closed;
        assert.deepEqual(received.match(/(?<=HTTP\/1\.1 )\d{3}/g) ?? [], statuses);
      }
    });
  }

  it("keeps large bodies intact if they share chunks with pipelined requests", async () => {
    const bodies = [40_000, 90_000, 10, 65_536, 33_000].map((size, index) => `${index}`.repeat(size));
    const text = bodies.map((body) => plain("/late", body)).join("");
    for (const size of [35_000, 50_000, text.length]) {
      const parts = text.match(new RegExp(`.{1,${size}}`, "gs")) ?? [];
      const responses = await exchange(parts, bodies.length);
      assert.deepEqual(
        responses.map(({ body }) => body),
        bodies,
      );
    }
  });

  it("switches to Node's parser at the first request that is not plain, without losing data", async () => {
    const responses = await exchange(
      [plain("/a", "1") + chunked("/b", "two") + plain("/c", "3") + plain("/d")],
      4,
    );
    assert.deepEqual(
      responses.map(({ url, body, by }) => [url, body, by]),
      [
        ["/a", "1", "plain"],
        ["/b", "two", "node"],
        ["/c", "3", "node"],
        ["/d", "", "node"],
      ],
    );
  });

  it("parses the same requests wherever the stream is split", async () => {
    const stream =
      plain("/a", "body one") + plain("/late", "b") + chunked("/c", "body three") + plain("/d", "4");
    const expected = [
      ["/a", "body one"],
      ["/late", "b"],
      ["/c", "body three"],
      ["/d", "4"],
    ];
    const cuts = Array.from({ length: stream.length - 1 }, (_, index) => index + 1);
    // Run a few at a time, because each uses its own connection.
    for (let first = 0; first < cuts.length; first += 16) {
      const runs = cuts.slice(first, first + 16).map(async (cut) => {
        const responses = await exchange([stream.slice(0, cut), stream.slice(cut)], 4);
        assert.deepEqual(
          responses.map(({ url, body }) => [url, body]),
          expected,
          `cut at ${cut}`,
        );
      });
      await Promise.all(runs);
    }
  });

  it("accepts a body that arrives in many pieces", async () => {
    const body = "x".repeat(90_000);
    const text = plain("/a", body) + plain("/b", "after");
    const parts = Array.from({ length: 10 }, (_, index) => text.slice(index * 10_000, (index + 1) * 10_000));
    const [first, second] = await exchange(parts, 2);
    assert.deepEqual([first?.body.length, first?.by, second?.body], [90_000, "plain", "after"]);
  });

  it("detects that the client has disconnected while its request is being handled", async () => {
    const socket = await open();
    gone.length = 0;
    socket.write(plain("/never"));
    await until(() => arrived.at(-1) === "/never");
    socket.destroy();
    await until(() => gone.length > 0);
    assert.deepEqual(gone, ["/never"]);
  });

  it("limits how much pipelined data it reads", async () => {
    const socket = await open();
    socket.on("error", () => {});
    socket.write(plain("/never"));
    let written = 0;
    const chunk = Buffer.alloc(64 * 1024, "x");
    // Write until the kernel's buffers are also full.
    while (socket.writableLength < 1024 * 1024 && written < 64 * 1024 * 1024) {
      socket.write(chunk);
      written += chunk.length;
      await waitTicks(2);
    }
    assert.ok(written < 64 * 1024 * 1024, "everything was read");
    socket.destroy();
  });

  it("closes idle connections after the idle timeout, and when the server closes", async () => {
    const short = await start(10);
    const idle = await open(short);
    idle.write(plain("/a"));
    await once(idle, "data");
    await once(idle, "close");
    const other = await open(short);
    const closed = once(other, "close");
    await short.close();
    await closed;
  });

  it("closes the connection of a rejected client, even if the client keeps its side open", async () => {
    const crowded = await start(60_000, 1);
    const first = await open(crowded);
    first.write(plain("/a"));
    await once(first, "data");
    const second = connect({ port: crowded.port, host: "127.0.0.1", allowHalfOpen: true });
    second.write(plain("/b"));
    let text = "";
    // An async iterator would destroy the socket when it ends.
    await once(
      second.on("data", (chunk) => (text += String(chunk))),
      "end",
    );
    assert.match(text, /^HTTP\/1\.1 \d+ .*\r\n[^]*Connection: close/);
    // The server's side is fully closed, so further writes cause a reset.
    const reset = once(second, "error");
    await until(() => second.destroyed || void second.write("x"));
    const [error] = (await reset) as [NodeJS.ErrnoException];
    assert.match(error.code ?? "", /ECONNRESET|EPIPE/);
    first.destroy();
    await crowded.close();
  });

  it("responds to a request in flight when the server closes, and then closes the connection", async () => {
    const closing = await start(60_000);
    const socket = await open(closing);
    socket.write(plain("/late", "1"));
    arrived.length = 0;
    while (arrived.length === 0) await waitTicks(1);
    const closed = closing.close(60_000);
    let text = "";
    for await (const chunk of socket) text += String(chunk);
    await closed;
    assert.match(text, /Connection: close/);
    assert.match(text, /"url":"\/late"/);
  });
});
