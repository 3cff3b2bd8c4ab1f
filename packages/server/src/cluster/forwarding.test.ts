/** Tests request forwarding over real connections between two servers in this process. */

import assert from "node:assert/strict";
import { once } from "node:events";
import { createServer, request } from "node:http";
import { connect } from "node:net";
import { afterEach, beforeEach, describe, it } from "node:test";

import { HoldfastError } from "@holdfast/protocol";
import { until } from "@holdfast/testkit";

import { systemClock } from "../base/clock.ts";
import { ReceiveBudget } from "../base/http/receive-budget.ts";
import { readBody } from "../base/http/request-body.ts";
import { sendError } from "../base/http/response.ts";
import { waitTicks } from "../runtime/processor/testing/partition-harness.ts";
import { acceptForwardingLinks } from "./forwarding-link-server.ts";
import { createForwarder, serveForwardedRequests } from "./forwarding.ts";
import { LeaderWatch } from "./leader-watch.ts";
import { PeerClient, PeerServer, LEADER_RECONNECT_MS } from "./peer-link.ts";

const SECRET = Buffer.alloc(32, 7);
const rules = { hosts: ["localhost"], refuseCrossSite: true, origins: [] };

describe("a request to a follower", () => requestsToFollower(true));
describe("a request to a follower whose leader runs an older version", () => requestsToFollower(false));

function requestsToFollower(hasLinks) {
  /** The time that the test has skipped, in ms. */
  let skippedMs;
  /** True while the leaders are not serving, because they have not started or have stopped. */
  let isIdle;
  /** The number of call link connections that the leaders were asked to open. */
  let dials;
  /** The rejections that the follower would count in its metrics. */
  let rejections;
  /** While `held` is an array, it collects the reconnect timers, and only the test fires them. */
  let retries;
  let client;
  let watch;
  let front;
  let leaders;
  /** The requests that the leaders have received. */
  let seen;
  let handler;

  beforeEach(async () => {
    [skippedMs, isIdle, dials, rejections] = [0, false, 0, []];
    // Connections of the previous test can still be closing, and must not add to this test's list.
    const own = { held: undefined };
    retries = own;
    const clock = {
      ...systemClock,
      elapsed: () => systemClock.elapsed() + skippedMs,
      after(ms, wake) {
        if (ms === LEADER_RECONNECT_MS && own.held !== undefined) return (own.held.push(wake), () => {});
        // Skip the wait for a handover.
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
    const onInternalError = (error) => assert.fail(error);
    const passOn = (source) =>
      createForwarder({ source, clock, watch, client, rules, limit, onInternalError });
    const handlers = { ingress: passOn("ingress"), admin: passOn("admin") };
    front = createServer({ maxHeaderSize: 100_000 }, (req, res) => {
      res.on("finish", () => rejections.push(res.refusal));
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

  const term = async (epoch) => {
    const take = (req, res) => {
      seen.push({ url: req.url, headers: req.headers, forwarded: req.forwarded });
      handler(req, res, epoch);
    };
    const serving = () => (isIdle ? undefined : take);
    const receive = serveForwardedRequests(serving, assert.fail);
    const calls = acceptForwardingLinks(serving, assert.fail);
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
    const [response] = await once(sent, "response");
    return { status: response.statusCode, text: (await Array.fromAsync(response)).join("") };
  };

  /** Fires the held reconnect timers, and waits until the next attempt has failed. */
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

  it("waits for a leader, and reaches it intact, even with many long headers", async () => {
    const response = post({ "x-long": "x".repeat(40_000), authorization: "Bearer me" });
    await term(1);
    assert.deepEqual(await response, { status: 200, text: "done" });
    const [{ url, headers, forwarded }] = seen;
    assert.equal(url, "/a/b");
    assert.equal(headers["x-long"].length, 40_000);
    assert.equal(headers.authorization, "Bearer me");
    assert.deepEqual([forwarded.client, forwarded.isRepeated], ["127.0.0.1", false]);
  });

  it("is retried on the next leader with the same ID when the first leader dies or freezes", async () => {
    for (const how of ["dies", "freezes"]) {
      seen = [];
      const first = await term(how === "dies" ? 1 : 3);
      handler = (req, res, epoch) => epoch % 2 === 0 && say(res, `by ${epoch}`);
      const response = post();
      await until(() => seen.length > 0);
      if (how === "dies") await first.close();
      await term(how === "dies" ? 2 : 4);
      assert.deepEqual(await response, { status: 200, text: `by ${how === "dies" ? 2 : 4}` });
      assert.equal(new Set(seen.map(({ forwarded }) => forwarded.requestId)).size, 1);
      assert.equal(seen.at(-1).forwarded.isRepeated, true);
    }
  });

  it("is marked as repeated, with its age, only after a leader may have accepted it", async () => {
    await term(1);
    handler = (req, res) => {
      if (seen.length === 3) return say(res, "done");
      skippedMs += 3_600_000;
      if (seen.length === 1) sendError(res, new HoldfastError("shutting-down"), "ingress", assert.fail);
      else void term(3);
    };
    handOverOnce();
    assert.equal((await post()).status, 200);
    assert.deepEqual(
      seen.map(({ forwarded: { isRepeated, ageMs = 0 } }) => [isRepeated, ageMs >= 7_200_000]),
      [
        [false, false],
        [false, false],
        [true, true],
      ],
    );
  });

  it("on the admin API does not bring down one leader after another", async () => {
    for (const [method, asked] of [
      ["GET", 2],
      ["POST", 1],
    ]) {
      seen = [];
      handler = () => undefined;
      await term(leaders.length + 1);
      const response = fetch(`http://localhost:${front.address().port}/admin`, { method });
      for (let count = 1; count <= asked; count++) {
        await until(() => seen.length >= count);
        await term(leaders.length + 1);
      }
      const { status } = await response;
      assert.deepEqual([status, seen.length], [503, asked]);
    }
  });

  it("is closed on the leader when its client disconnects", async () => {
    await term(1);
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

  it("is checked before it is forwarded", async () => {
    await term(1);
    assert.equal((await post({ host: "evil.example" })).status, 421);
    assert.deepEqual(seen, []);
  });

  it("that has waited for an hour gets its response from the next leader", async () => {
    const first = await term(1);
    handler = (req, res, epoch) => epoch === 2 && say(res, "at last");
    const response = post();
    await until(() => seen.length === 1);
    skippedMs += 3_600_000;
    retries.held = [];
    await first.close();
    await failRetry();
    resumeRetries();
    await term(2);
    assert.deepEqual(await response, { status: 200, text: "at last" });
  });

  it("that may have been accepted never gets an error that claims nothing was started", async () => {
    const first = await term(1);
    handler = () => undefined;
    const accepted = post();
    await until(() => seen.length === 1);
    await first.close();
    await waitTicks(50);
    const unsent = post();
    const passing = setInterval(() => (skippedMs += 10_000), 20);
    const answers = await Promise.all([accepted, unsent]).finally(() => clearInterval(passing));
    assert.deepEqual(
      answers.map(({ text }) => JSON.parse(text).error),
      ["outcome-unknown", "not-ready"],
    );
  });

  it("and its response can have any size", async () => {
    await term(1);
    const limit = { bytesMax: 1_000_000, name: "limit", budget: new ReceiveBudget(10_000_000, "budget") };
    handler = (req, res) =>
      readBody(req, limit, (body) => say(res, Buffer.from(body).toString()), assert.fail);
    const bodies = [0, 1, 16_376, 16_384, 70_000, 900_000, 3].map((length, at) => String(at).repeat(length));
    const answers = await Promise.all(bodies.map((body) => post({}, body)));
    assert.ok(answers.every(({ text }, at) => text === bodies[at]));
  });

  it("that may have been accepted is retried through transient rejections from the next leader", async () => {
    await term(1);
    const errors = ["not-ready", "overloaded", "disk-full"];
    handler = (req, res, epoch) => {
      if (epoch === 1) return;
      if (errors.length === 0) say(res, "done");
      else sendError(res, new HoldfastError(errors.pop(), { reason: "busy" }), "ingress", assert.fail);
    };
    const response = post();
    await until(() => seen.length === 1);
    await term(2);
    assert.deepEqual(await response, { status: 200, text: "done" });
  });

  /** Starts a new epoch as soon as the follower waits for a handover. The same server stays the leader. */
  const handOverOnce = () => {
    const next = watch.next.bind(watch);
    watch.next = (ms, after) => {
      if (after === watch.lead.epoch) {
        watch.next = next;
        watch.update({ leader: watch.lead.node, epoch: after + 1 });
      }
      return next(ms, after);
    };
  };

  it("with an unknown outcome is retried through a rejection from the next leader", async () => {
    await term(1);
    handOverOnce();
    const errors = ["overloaded", "outcome-unknown"];
    handler = (req, res) => {
      if (errors.length === 0) say(res, "done");
      else sendError(res, new HoldfastError(errors.pop(), { reason: "busy" }), "ingress", assert.fail);
    };
    assert.deepEqual(await post(), { status: 200, text: "done" });
  });

  const failWith = (code) => (res) => sendError(res, new HoldfastError(code), "admin", assert.fail);
  for (const [name, respond, expected] of [
    ["is retried on the next leader after a rejection", failWith("shutting-down"), [200, 2]],
    ["is not retried after an unknown outcome", failWith("outcome-unknown"), [503, 1]],
    ["is not retried after an error without a code", (res) => say(res, '{"message":"no"}', 503), [503, 1]],
  ]) {
    it(`that is an admin write ${name}`, async () => {
      await term(1);
      handOverOnce();
      handler = (req, res) => (seen.length === 1 ? respond(res) : say(res, "done"));
      const { status } = await fetch(`http://localhost:${front.address().port}/admin`, { method: "POST" });
      assert.deepEqual([status, seen.length], expected);
    });
  }

  if (!hasLinks) return;

  it("shares one connection with all other requests, even while waiting for a leader", async () => {
    const count = 60;
    isIdle = true;
    await term(1);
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
    await term(2);
    assert.ok((await Promise.all(answers)).every(({ status }) => status === 200));
    assert.deepEqual([dials, seen.length], [1, 2 * count]);
  });

  it("is sent to the next leader as a new request if the previous leader has stopped serving", async () => {
    await term(1);
    await post();
    isIdle = true;
    const response = post();
    await until(() => dials > 1);
    await term(2);
    isIdle = false;
    assert.equal((await response).status, 200);
    assert.equal(seen.at(-1).forwarded.isRepeated, false);
  });

  it("is counted as rejected on the server that received it, unless its handler failed", async () => {
    await term(1);
    handler = (req, res) =>
      sendError(res, new HoldfastError("overloaded", { reason: "busy" }), "ingress", assert.fail);
    assert.equal((await post()).status, 429);
    for (const status of [421, 503]) {
      handler = (req, res) => say(res, "failed", status);
      assert.deepEqual(await post(), { status, text: "failed" });
    }
    await until(() => rejections.length === 3);
    assert.deepEqual([rejections, skippedMs], [["overloaded", undefined, undefined], 0]);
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
  await waitTicks(50);
  const closed = server.close();
  // Node aborts a handshake by itself after two minutes, so time out before that.
  await until(() => silent.closed, "the connection is cut", { msMax: 30_000 });
  await closed;
});

it("a client without the cluster secret is not served", async () => {
  const server = await PeerServer.listen({ host: "127.0.0.1", port: 0, secret: SECRET }, () => assert.fail());
  const stranger = new PeerClient(Buffer.alloc(32, 8));
  const sent = stranger.request({ name: "one", host: "127.0.0.1", port: server.port }, { path: "/" });
  sent.end();
  await once(sent, "error");
  stranger.close();
  await server.close();
});

it("a server that has taken the leader's address does not get the leader's requests", async (t) => {
  const address = { host: "127.0.0.1", port: 0, secret: SECRET, name: "copy" };
  const server = await PeerServer.listen(
    address,
    (_req, res) => res.end(),
    () => assert.fail(),
  );
  const client = new PeerClient(SECRET);
  t.after(() => (client.close(), server.close()));
  const node = (name) => ({ name, host: "127.0.0.1", port: server.port });
  const statusFor = async (name) =>
    (await once(client.request(node(name), {}).end(), "response"))[0].resume().statusCode;
  assert.deepEqual([await statusFor("copy"), await statusFor("live")], [200, 421]);
  await once(client.upgrade(node("live"), { connection: "upgrade", upgrade: "calls" }).end(), "error");
});
