/** Requests that a server passes on, over real connections between two servers in this process. */

import assert from "node:assert/strict";
import { once } from "node:events";
import { createServer, request } from "node:http";
import { connect } from "node:net";
import { afterEach, beforeEach, describe, it } from "node:test";

import { HoldfastError } from "@holdfast/protocol";
import { until } from "@holdfast/testkit";

import { systemClock } from "../base/clock.ts";
import { ReceiveBudget } from "../http/receive-budget.ts";
import { readBody } from "../http/request-body.ts";
import { sendError } from "../http/response.ts";
import { turns } from "../partition/testing/partition-harness.ts";
import { RETRY_MS } from "./call-link.ts";
import { forwarding, receiveForwarded } from "./forwarding.ts";
import { LeaderWatch } from "./leader-watch.ts";
import { receiveCalls } from "./linked-calls.ts";
import { PeerClient, PeerServer } from "./peer-link.ts";

const SECRET = Buffer.alloc(32, 7);
const rules = { hosts: ["localhost"], refuseCrossSite: true, origins: [] };

describe("a request to a server that follows", () => requestsToFollower(true));
describe("a request to a server that follows a leader of an older version", () => requestsToFollower(false));

function requestsToFollower(hasLinks) {
  /** Time that a test has skipped, ms. */
  let skippedMs;
  /** The leaders have not begun to serve, or have stopped. */
  let isIdle;
  /** Connections for calls that the leaders were asked for. */
  let dials;
  /** What the server that follows would count. */
  let refusals;
  /** While `held` is a list, it collects the pauses before a reconnect, and only the test ends them. */
  let retries;
  let client;
  let watch;
  let front;
  let leaders;
  /** Requests that the leaders have got. */
  let seen;
  let handler;

  beforeEach(async () => {
    [skippedMs, isIdle, dials, refusals] = [0, false, 0, []];
    // Connections of the previous test can still be closing, and must not add to this test's list.
    const own = { held: undefined };
    retries = own;
    const clock = {
      ...systemClock,
      elapsed: () => systemClock.elapsed() + skippedMs,
      after(ms, wake) {
        if (ms === RETRY_MS && own.held !== undefined) return (own.held.push(wake), () => {});
        // The wait for a hand-over.
        if (ms > 1_000 && ms <= 2_000) return systemClock.after(1, () => ((skippedMs += ms), wake()));
        return systemClock.after(ms, wake);
      },
    };
    client = new PeerClient(SECRET);
    watch = new LeaderWatch(clock);
    leaders = [];
    seen = [];
    handler = (req, res) => say(res, "done");
    const limit = { bytesMax: 1_000_000, name: "limit", budget: new ReceiveBudget(10_000_000, "budget") };
    const onDefect = (error) => assert.fail(error);
    const passOn = (source) => forwarding({ source, clock, watch, client, rules, limit, onDefect });
    const handlers = { ingress: passOn("ingress"), admin: passOn("admin") };
    front = createServer({ maxHeaderSize: 100_000 }, (req, res) => {
      res.on("finish", () => refusals.push(res.refusal));
      handlers[req.url.startsWith("/admin") ? "admin" : "ingress"](req, res);
    }).listen(0, "127.0.0.1");
    await once(front, "listening");
  });

  afterEach(async () => {
    front.closeAllConnections();
    front.close();
    client.close();
    for (const leader of leaders) await leader.close();
  });

  const lead = async (epoch) => {
    const take = (req, res) => {
      seen.push({ url: req.url, headers: req.headers, forwarded: req.forwarded });
      handler(req, res, epoch);
    };
    const serving = () => (isIdle ? undefined : take);
    const receive = receiveForwarded(serving, assert.fail);
    const calls = receiveCalls(serving, assert.fail);
    const upgrade = (...given) => ((dials += 1), calls(...given));
    const server = await PeerServer.listen(
      { host: "127.0.0.1", port: 0, secret: SECRET },
      receive,
      hasLinks ? upgrade : undefined,
    );
    leaders.push(server);
    watch.update({ leader: { name: `leader-${epoch}`, host: "127.0.0.1", port: server.port }, epoch });
    return server;
  };
  const post = async (headers = {}, body = "body") => {
    const { port } = front.address();
    const sent = request({
      host: "127.0.0.1",
      port,
      method: "POST",
      path: "/a/b",
      headers: { host: "localhost", ...headers },
    });
    sent.end(body);
    const [answer] = await once(sent, "response");
    return { status: answer.statusCode, text: (await Array.fromAsync(answer)).join("") };
  };

  /** Ends the pauses before a reconnect, and waits until the next attempt has failed. */
  const failRetry = async () => {
    await until(() => retries.held.length > 0);
    for (const wake of retries.held.splice(0)) wake();
    await until(() => retries.held.length > 0);
  };
  const resumeRetries = () => {
    const { held } = retries;
    retries.held = undefined;
    for (const wake of held) wake();
  };

  it("waits for a leader, and brings it everything, also many and long headers", async () => {
    const answer = post({ "x-long": "x".repeat(40_000), authorization: "Bearer me" });
    await lead(1);
    assert.deepEqual(await answer, { status: 200, text: "done" });
    const [{ url, headers, forwarded }] = seen;
    assert.equal(url, "/a/b");
    assert.equal(headers["x-long"].length, 40_000);
    assert.equal(headers.authorization, "Bearer me");
    assert.deepEqual([forwarded.client, forwarded.isRepeated], ["127.0.0.1", false]);
  });

  it("goes to the next leader, with the same id, when the first one dies or freezes", async () => {
    for (const how of ["dies", "freezes"]) {
      seen = [];
      const first = await lead(how === "dies" ? 1 : 3);
      handler = (req, res, epoch) => epoch % 2 === 0 && say(res, `by ${epoch}`);
      const answer = post();
      await until(() => seen.length > 0);
      if (how === "dies") await first.close();
      await lead(how === "dies" ? 2 : 4);
      assert.deepEqual(await answer, { status: 200, text: `by ${how === "dies" ? 2 : 4}` });
      assert.equal(new Set(seen.map(({ forwarded }) => forwarded.requestId)).size, 1);
      assert.equal(seen.at(-1).forwarded.isRepeated, true);
    }
  });

  it("of an operator does not cost one server after the other the lead", async () => {
    for (const [method, asked] of [
      ["GET", 2],
      ["POST", 1],
    ]) {
      seen = [];
      handler = () => undefined;
      await lead(leaders.length + 1);
      const answer = fetch(`http://localhost:${front.address().port}/admin`, { method });
      for (let count = 1; count <= asked; count++) {
        await until(() => seen.length >= count);
        await lead(leaders.length + 1);
      }
      const { status } = await answer;
      assert.deepEqual([status, seen.length], [503, asked]);
    }
  });

  it("ends at the leader when its client has gone", async () => {
    await lead(1);
    const closed = Promise.withResolvers();
    handler = (req, res) => res.on("close", closed.resolve);
    const { port } = front.address();
    const sent = request({
      host: "127.0.0.1",
      port,
      method: "POST",
      path: "/",
      headers: { host: "localhost" },
    });
    sent.on("error", () => undefined);
    sent.end();
    await until(() => seen.length > 0);
    sent.destroy();
    await closed.promise;
  });

  it("is checked before it is passed on", async () => {
    await lead(1);
    assert.equal((await post({ host: "evil.example" })).status, 421);
    assert.deepEqual(seen, []);
  });

  it("that has waited for an hour gets its answer from the next leader", async () => {
    const first = await lead(1);
    handler = (req, res, epoch) => epoch === 2 && say(res, "at last");
    const answer = post();
    await until(() => seen.length === 1);
    skippedMs += 3_600_000;
    retries.held = [];
    await first.close();
    await failRetry();
    resumeRetries();
    await lead(2);
    assert.deepEqual(await answer, { status: 200, text: "at last" });
  });

  it("that may have been accepted is not told that nothing was started", async () => {
    const first = await lead(1);
    handler = () => undefined;
    const accepted = post();
    await until(() => seen.length === 1);
    await first.close();
    await turns(50);
    const unsent = post();
    const passing = setInterval(() => (skippedMs += 10_000), 20);
    const answers = await Promise.all([accepted, unsent]).finally(() => clearInterval(passing));
    assert.deepEqual(
      answers.map(({ text }) => JSON.parse(text).error),
      ["outcome-unknown", "not-ready"],
    );
  });

  it("and its answer may have any size", async () => {
    await lead(1);
    const limit = { bytesMax: 1_000_000, name: "limit", budget: new ReceiveBudget(10_000_000, "budget") };
    handler = (req, res) =>
      readBody(req, limit, (body) => say(res, Buffer.from(body).toString()), assert.fail);
    const bodies = [0, 1, 16_376, 16_384, 70_000, 900_000, 3].map((length, at) => String(at).repeat(length));
    const answers = await Promise.all(bodies.map((body) => post({}, body)));
    assert.ok(answers.every(({ text }, at) => text === bodies[at]));
  });

  if (!hasLinks) return;

  it("shares one connection with all others, also in the search for a leader", async () => {
    const count = 60;
    isIdle = true;
    await lead(1);
    const waiting = [];
    handler = (req, res, epoch) => (epoch === 1 ? waiting.push(res) : say(res, "done"));
    retries.held = [];
    const answers = Array.from({ length: count }, () => post());
    await failRetry();
    await failRetry();
    isIdle = false;
    resumeRetries();
    await until(() => waiting.length === count);
    assert.equal(dials, 4, "one connection for each attempt");
    dials = 0;
    await lead(2);
    assert.ok((await Promise.all(answers)).every(({ status }) => status === 200));
    assert.deepEqual([dials, seen.length], [1, 2 * count]);
  });

  it("goes on to the next leader as a new one, if the last one has stopped to serve", async () => {
    await lead(1);
    await post();
    isIdle = true;
    const answer = post();
    await until(() => dials > 1);
    await lead(2);
    isIdle = false;
    assert.equal((await answer).status, 200);
    assert.equal(seen.at(-1).forwarded.isRepeated, false);
  });

  it("that may have been accepted outlasts refusals of the next leader", async () => {
    await lead(1);
    const errors = ["not-ready", "overloaded", "disk-full"];
    handler = (req, res, epoch) => {
      if (epoch === 1) return;
      if (errors.length === 0) say(res, "done");
      else sendError(res, new HoldfastError(errors.pop(), { reason: "busy" }), "ingress", assert.fail);
    };
    const answer = post();
    await until(() => seen.length === 1);
    await lead(2);
    assert.deepEqual(await answer, { status: 200, text: "done" });
  });

  it("is counted as refused where it has arrived, unless its handler has failed", async () => {
    await lead(1);
    handler = (req, res) =>
      sendError(res, new HoldfastError("overloaded", { reason: "busy" }), "ingress", assert.fail);
    assert.equal((await post()).status, 429);
    for (const status of [421, 503]) {
      handler = (req, res) => say(res, "failed", status);
      assert.deepEqual(await post(), { status, text: "failed" });
    }
    await until(() => refusals.length === 3);
    assert.deepEqual([refusals, skippedMs], [["overloaded", undefined, undefined], 0]);
  });
}

function say(res, text, status = 200) {
  res.writeHead(status, ["content-length", String(text.length)]);
  res.end(text);
}

it("a server stops without waiting for a connection that is still in its handshake", async () => {
  const server = await PeerServer.listen({ host: "127.0.0.1", port: 0, secret: SECRET }, () => assert.fail());
  const silent = connect(server.port, "127.0.0.1").on("error", () => {});
  await once(silent, "connect");
  await turns(50);
  const closed = server.close();
  // Node gives a handshake up by itself after two minutes.
  await until(() => silent.closed, "the connection is cut", { msMax: 30_000 });
  await closed;
});

it("who does not know the secret of the servers is not served", async () => {
  const server = await PeerServer.listen({ host: "127.0.0.1", port: 0, secret: SECRET }, () => assert.fail());
  const stranger = new PeerClient(Buffer.alloc(32, 8));
  const sent = stranger.request({ host: "127.0.0.1", port: server.port }, { path: "/" });
  sent.end();
  await once(sent, "error");
  stranger.close();
  await server.close();
});
