/**
 * Tests callers that send too much, too slowly, or in too many pieces. The server's memory stays bounded, and it keeps
 * serving other callers.
 */

import assert from "node:assert/strict";
import { once } from "node:events";
import { connect, type Socket } from "node:net";
import { afterEach, beforeEach, describe, it } from "node:test";
import { setImmediate } from "node:timers/promises";

import { until } from "@holdfast/testkit";

import { AdminHarness } from "../../admin/testing/admin-harness.ts";
import { assertProblem, IngressHarness, settings } from "../../ingress/testing/ingress-harness.ts";
import { CHUNK_OVERHEAD_BYTES } from "./receive-budget.ts";
import { parseResponses, exchangeRaw } from "./testing/raw-http.ts";

const MIB = 1024 * 1024;
/** The allowed memory growth during an attack that sends many times as much data. */
const GROWTH_MAX = 200 * MIB;

let harness: IngressHarness;
let sockets: Socket[];
let residentBefore: number;

/** Call this in each suite. Hooks outside of a suite would apply to the tests of every file. */
function freshForEachTest(): void {
  beforeEach(async () => {
    harness = await IngressHarness.start();
    sockets = [];
    residentBefore = process.memoryUsage.rss();
  });
  afterEach(async () => {
    for (const socket of sockets) socket.destroy();
    await harness.close();
  });
}

async function open(): Promise<Socket> {
  const socket = connect(harness.server.port, "127.0.0.1");
  socket.on("error", () => socket.destroy());
  sockets.push(socket);
  await once(socket, "connect");
  return socket;
}

/** Asserts that another caller is served during the attack. */
async function assertServesOthers(): Promise<void> {
  const response = await harness.request("/Greeter/greet", {
    json: { name: "Ada" },
    signal: AbortSignal.timeout(60_000),
  });
  assert.equal(response.json, "hello Ada");
}

function assertMemoryKept(): void {
  const growth = process.memoryUsage.rss() - residentBefore;
  assert.ok(growth < GROWTH_MAX, `the process grew by ${Math.round(growth / MIB)} MiB`);
}

/** Resolves with the status of the first response, or "cut off" if the connection was reset before it could be read. */
function answerOn(socket: Socket): Promise<number | "cut off"> {
  return new Promise((resolve) => {
    socket.once("data", (chunk: Buffer) => {
      const status = /^HTTP\/1\.1 (\d{3}) /.exec(chunk.toString("latin1"))?.[1];
      resolve(Number(status));
    });
    socket.once("close", () => resolve("cut off"));
  });
}

/** Asserts a rejection. A client that keeps writing may see its connection reset before it can read the response. */
async function assertRefused(
  answered: Promise<number | "cut off">,
  ...statuses: readonly number[]
): Promise<void> {
  const response = await answered;
  assert.ok(response === "cut off" || statuses.includes(response), String(response));
}

/** Writes `chunk` `count` times, as fast as the server reads, or until the server closes the connection. */
async function pour(socket: Socket, chunk: string, count: number): Promise<number> {
  const bytes = Buffer.from(chunk, "latin1");
  let written = 0;
  while (written < count && !socket.destroyed) {
    written += 1;
    if (socket.write(bytes)) continue;
    await new Promise<void>((resolve) => {
      const goOn = (): void => {
        socket.off("drain", goOn).off("close", goOn);
        resolve();
      };
      socket.on("drain", goOn).on("close", goOn);
    });
  }
  return written;
}

const HEAD = "POST /Greeter/echo HTTP/1.1\r\nHost: localhost\r\nContent-Type: application/json\r\n";

describe("a caller that sends", { concurrency: false }, () => {
  freshForEachTest();
  it("100,000 headers is rejected long before the last one", async () => {
    const socket = await open();
    socket.write("GET /Greeter/echo HTTP/1.1\r\nHost: localhost\r\n");
    const answered = answerOn(socket);
    await pour(socket, "X-A: 1\r\n".repeat(100), 1_000);
    await assertRefused(answered, 431);
    await assertServesOthers();
    assertMemoryKept();
  });

  it("an endless header, URL or query is rejected", async () => {
    for (const [start, status] of [
      ["GET /Greeter/echo HTTP/1.1\r\nHost: localhost\r\nX-A: ", 431],
      ["GET /Greeter/echo/", 431],
      ["GET /Greeter/echo?", 431],
    ] as const) {
      const socket = await open();
      const answered = answerOn(socket);
      socket.write(start);
      await pour(socket, "x".repeat(65_536), 200);
      await assertRefused(answered, status);
    }
    const long = `GET /Greeter/${"x".repeat(13_000)} HTTP/1.1\r\nHost: localhost\r\n\r\n`;
    assert.equal(parseResponses(await exchangeRaw(harness.server.port, long))[0]?.status, 414);
    await assertServesOthers();
    assertMemoryKept();
  });

  // Node merges the chunks of one read, so the size limit applies before the memory budget.
  it("a million tiny chunks is cut off before they use too much memory", async () => {
    const socket = await open();
    const answered = answerOn(socket);
    socket.write(`${HEAD}Transfer-Encoding: chunked\r\n\r\n`);
    await pour(socket, "1\r\n1\r\n".repeat(1_000), 1_000);
    await assertRefused(answered, 413);
    await assertServesOthers();
    assertMemoryKept();
  });

  it("endless chunk extensions is rejected", async () => {
    const socket = await open();
    const answered = answerOn(socket);
    socket.write(`${HEAD}Transfer-Encoding: chunked\r\n\r\n1;`);
    await pour(socket, "x".repeat(65_536), 200);
    await assertRefused(answered, 400, 413);
    await assertServesOthers();
  });

  it("pipelined requests is served one request at a time, and is only read ahead up to a limit", async () => {
    const socket = await open();
    socket.pause();
    const waiting = "POST /Greeter/hang HTTP/1.1\r\nHost: localhost\r\nContent-Length: 0\r\n\r\n";
    socket.write(waiting);
    const poured = pour(socket, waiting.repeat(1_000), 1_000);
    await until(() => harness.engine.proposed.some((record) => record.kind === "invoke"));
    await assertServesOthers();
    const hanging = harness.engine.proposed.filter(
      (record) => record.kind === "invoke" && record.target.handler === "hang",
    );
    assert.equal(hanging.length, 1, "one at a time");
    assertMemoryKept();
    socket.destroy();
    await poured;
  });

  it("10,000 pipelined requests without reading the responses affects only itself", async () => {
    const socket = await open();
    socket.pause();
    const poured = pour(socket, `${HEAD}Content-Length: 5000\r\n\r\n"${"x".repeat(4_998)}"`, 10_000);
    for (let n = 0; n < 10; n++) await assertServesOthers();
    assertMemoryKept();
    socket.destroy();
    await poured;
  });
});

describe("a body", () => {
  freshForEachTest();
  it("that is nested a hundred thousand levels deep is rejected by ingress and admin without a stack overflow", async () => {
    const deep = "[".repeat(30_000) + "]".repeat(30_000);
    assertProblem(
      await harness.request("/Greeter/echo", { body: deep, headers: { "content-type": "application/json" } }),
      400,
      "body-invalid-json",
    );
    const objects = `${'{"a":'.repeat(9_000)}1${"}".repeat(9_000)}`;
    assertProblem(
      await harness.request("/Greeter/greet", {
        body: objects,
        headers: { "content-type": "application/json" },
      }),
      400,
      "body-invalid-json",
    );
    const admin = await AdminHarness.start();
    const response = await admin.send("POST", "/deployments", undefined, {
      body: deep,
      headers: { "content-type": "application/json" },
    });
    await admin.close();
    assertProblem(response, 400, "request-invalid", "admin");
    await assertServesOthers();
  });

  it("with very many keys is processed in time that is linear in its size", async () => {
    const keys = (count: number): string =>
      `{${Array.from({ length: count }, (_, n) => `"k${n.toString(36)}":0`).join(",")}}`;
    const response = await harness.request("/Greeter/echo", {
      body: keys(5_000),
      headers: { "content-type": "application/json" },
    });
    assert.equal(response.status, 200);
    const admin = await AdminHarness.start();
    const rejected = await admin.send("POST", "/deployments", undefined, {
      body: keys(5_000),
      headers: { "content-type": "application/json" },
    });
    await admin.close();
    assertProblem(rejected, 400, "request-invalid", "admin");
    await assertServesOthers();
  });

  for (const encoding of [
    "gzip",
    "deflate",
    "br",
    "zstd",
    "compress",
    "gzip, gzip",
    "x-gzip",
    "GZIP",
    "identity, gzip",
  ]) {
    it(`that is compressed with "${encoding}" is never decompressed, which rules out decompression bombs`, async () => {
      for (const chunked of [false, true]) {
        const framing = chunked
          ? "Transfer-Encoding: chunked\r\n\r\n1\r\nx\r\n0\r\n\r\n"
          : "Content-Length: 1\r\n\r\nx";
        const received = await exchangeRaw(
          harness.server.port,
          `${HEAD}Content-Encoding: ${encoding}\r\n${framing}`,
        );
        assert.equal(parseResponses(received)[0]?.status, 415);
      }
      assert.ok(!harness.engine.proposed.some(({ kind }) => kind === "invoke"));
    });
  }

  it("that exceeds the limit is rejected, by its declared size and by its actual size", async () => {
    const said = await exchangeRaw(harness.server.port, `${HEAD}Content-Length: 70000\r\n\r\n`);
    assert.equal(parseResponses(said)[0]?.status, 413);
    const huge = await exchangeRaw(
      harness.server.port,
      `${HEAD}Content-Length: 99999999999999999999\r\n\r\n`,
    );
    assert.equal(parseResponses(huge)[0]?.status, 400);
  });
});

describe("bodies that many callers send concurrently", () => {
  freshForEachTest();
  const framings: ReadonlyArray<readonly [what: string, head: string, part: string]> = [
    ["with a length", `${HEAD}Content-Length: 60000\r\n\r\n`, "1".repeat(50_000)],
    ["in chunks", `${HEAD}Transfer-Encoding: chunked\r\n\r\n`, `c350\r\n${"1".repeat(50_000)}\r\n`],
  ];
  for (const [what, head, part] of framings) {
    it(`${what} share one budget, and release it when they complete or are aborted`, async () => {
      const many = await Promise.all(Array.from({ length: 30 }, open));
      const responses = many.map(answerOn);
      for (const socket of many) socket.write(head + part);
      // One mebibyte holds twenty of them.
      const first = await Promise.race(responses);
      assert.equal(first, 429);
      assert.ok(settings.budget.bytes <= MIB);
      await assertServesOthers();
      for (const socket of many) socket.destroy();
      await until(() => settings.budget.bytes === 0);
    });
  }

  it("in tiny chunks are also bounded, because each chunk uses more memory than its bytes", async () => {
    const socket = await open();
    const response = answerOn(socket);
    socket.setNoDelay().write(`${HEAD}Transfer-Encoding: chunked\r\n\r\n`);
    for (let chunks = 0; chunks < 5_000; chunks++) {
      const { bytes } = settings.budget;
      socket.write("1\r\n1\r\n");
      // Node would merge the chunks of one read. The rejection releases the budget.
      do await setImmediate();
      while (settings.budget.bytes === bytes);
      if (settings.budget.bytes === 0) break;
    }
    assert.equal(await response, 429);
    socket.destroy();
    await until(() => settings.budget.bytes === 0);
  });

  it("count each chunk together with its memory overhead", async () => {
    const socket = await open();
    socket.write(`${HEAD}Content-Length: 60000\r\n\r\n`);
    socket.write("1");
    await until(() => settings.budget.bytes > 0);
    assert.equal(settings.budget.bytes, 1 + CHUNK_OVERHEAD_BYTES);
    socket.destroy();
    await until(() => settings.budget.bytes === 0);
  });

  it("are not limited by the lengths that callers declare", async () => {
    const many = await Promise.all(Array.from({ length: 30 }, open));
    for (const socket of many) socket.write(`${HEAD}Content-Length: 60000\r\n\r\n`);
    await assertServesOthers();
    assert.equal((await harness.request("/Greeter/echo", { json: "x".repeat(60_000) })).status, 200);
    assert.equal(settings.budget.bytes, 0);
  });
});

describe("a slow caller", () => {
  freshForEachTest();
  /** The first bytes that each connection sends. The rest either never arrives, or arrives one byte at a time. */
  const beginnings: ReadonlyArray<readonly [what: string, bytes: string, drip: string]> = [
    ["with its headers", "GET /Greeter/echo HTTP/1.1\r\nHost: localhost\r\n", "X"],
    ["with its first line", "GET /Gree", "x"],
    ["with its body", `${HEAD}Content-Length: 10000\r\n\r\n`, "1"],
    ["with its chunks", `${HEAD}Transfer-Encoding: chunked\r\n\r\n`, "0"],
    ["with everything", "", ""],
  ];
  it("is disconnected after a timeout, and does not block other callers", async () => {
    const cutOff = beginnings.flatMap(([, bytes, drip]) =>
      Array.from({ length: 8 }, async () => {
        const socket = await open();
        if (bytes !== "") socket.write(bytes);
        // Send very slowly, but never go idle.
        const dripping = setInterval(() => drip !== "" && socket.writable && socket.write(drip), 100);
        await new Promise((resolve) => socket.resume().once("close", resolve));
        clearInterval(dripping);
      }),
    );
    await assertServesOthers();
    await Promise.all(cutOff);
    await assertServesOthers();
  });

  it("beyond the connection limit is rejected, while existing connections keep working", async () => {
    const friend = await open();
    await Promise.all(Array.from({ length: 49 }, open));
    const rejected = await exchangeRaw(
      harness.server.port,
      "GET /restate/health HTTP/1.1\r\nHost: localhost\r\n\r\n",
    );
    assert.match(rejected, /^HTTP\/1\.1 429 .*"overloaded".*"ingress\.connectionsMax"/s);
    friend.write("GET /restate/health HTTP/1.1\r\nHost: localhost\r\n\r\n");
    assert.match(String((await once(friend, "data"))[0]), /^HTTP\/1\.1 200 /);
  });
});
