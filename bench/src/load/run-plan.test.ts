import assert from "node:assert/strict";
import { createServer, type RequestListener } from "node:http";
import type { AddressInfo } from "node:net";
import { describe, it } from "node:test";

import type { Address } from "../http/connection.ts";
import type { LoadPlan } from "./plan.ts";
import { runPlan } from "./run-plan.ts";

const SILENT = { onMeasuring: () => {}, onMeasured: () => {} };

async function withServer<Result>(
  respond: RequestListener,
  work: (target: Address) => Promise<Result>,
): Promise<Result> {
  const server = createServer(respond);
  await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
  try {
    return await work({ host: "127.0.0.1", port: (server.address() as AddressInfo).port });
  } finally {
    server.closeAllConnections();
    server.close();
  }
}

function exactly(target: Address, operationsExactly: number): LoadPlan {
  return {
    target,
    request: { method: "POST", path: "/{key}" },
    expect: '"ok"',
    connections: 3,
    keySuffix: "k",
    pace: { kind: "closed", warmupMs: 0, durationMs: 0, operationsMin: 0, operationsExactly },
  };
}

describe("the load generator", () => {
  it("sends exactly the planned number of requests, each with a unique key", async () => {
    const paths: Array<string | undefined> = [];
    const result = await withServer(
      (request, response) => {
        paths.push(request.url);
        response.end('"ok"');
      },
      (target) => runPlan(exactly(target, 20), SILENT),
    );
    assert.equal(result.operations, 20);
    assert.equal(result.operationsInAll, 20);
    assert.equal(paths.length, 20);
    assert.equal(new Set(paths).size, 20);
  });

  it("sends bodies in rotation and expects each to be echoed", async () => {
    const echo: RequestListener = (request, response) => request.pipe(response);
    const echoed = ['"one"', '"two"', '"three"'];
    const plan = (target: Address): LoadPlan => ({ ...exactly(target, 7), echoed });
    assert.equal((await withServer(echo, (target) => runPlan(plan(target), SILENT))).operations, 7);
    const same: RequestListener = (_request, response) => response.end('"one"');
    await assert.rejects(
      withServer(same, (target) => runPlan(plan(target), SILENT)),
      /unexpected response body: "one"/,
    );
  });

  it("fails on the first error response or unexpected body", async () => {
    const run = (respond: RequestListener) =>
      withServer(respond, (target) => runPlan(exactly(target, 5), SILENT));
    await assert.rejects(
      run((_request, response) => response.writeHead(503).end("full")),
      /status 503: full/,
    );
    await assert.rejects(
      run((_request, response) => response.end('"no"')),
      /unexpected response body: "no"/,
    );
    await assert.rejects(
      run((request) => request.socket.destroy()),
      /closed the connection|ECONNRESET/,
    );
  });

  it("measures until the minimum number of responses is reached, and reports the start and end", async () => {
    const events: string[] = [];
    const plan = (target: Address): LoadPlan => ({
      ...exactly(target, 0),
      pace: { kind: "closed", warmupMs: 1, durationMs: 1, operationsMin: 50 },
    });
    const listener = { onMeasuring: () => events.push("begin"), onMeasured: () => events.push("end") };
    const result = await withServer(
      (_request, response) => response.end('"ok"'),
      (target) => runPlan(plan(target), listener),
    );
    assert.ok(result.operations >= 50);
    assert.deepEqual(events, ["begin", "end"]);
  });

  it("measures open-loop latency from the time a request was due", async () => {
    let isFirst = true;
    const stall: RequestListener = (_request, response) => {
      const pause = isFirst ? 60 : 0;
      isFirst = false;
      setTimeout(() => response.end('"ok"'), pause);
    };
    const result = await withServer(stall, (target) =>
      runPlan(
        {
          ...exactly(target, 0),
          connections: 1,
          pace: { kind: "open", perSecond: 200, warmupMs: 0, durationMs: 50 },
        },
        SILENT,
      ),
    );
    // Ten or eleven requests became due while the first one blocked the only connection.
    assert.ok(result.operations >= 10);
    const waited = result.latency.counts.reduce((sum, [, count]) => sum + count, 0);
    assert.equal(waited, result.operations);
    assert.ok(result.latency.max >= 59e6);
  });
});
