/** Tests that a graceful shutdown lets running steps finish and starts no new ones, so that no step runs twice. */

import assert from "node:assert/strict";
import { describe, it } from "node:test";

import { serve, service, TerminalError, type Context, type Servable } from "@holdfast/sdk";
import { freePort, Gate, TemporaryDirectory, until } from "@holdfast/testkit";

import { systemClock } from "../../base/clock.ts";
import {
  inProcess,
  quickRetries,
  SessionWorld,
  settle,
} from "../../runtime/invoker/testing/session-harness.ts";
import { Holdfast } from "../embedded/holdfast.ts";
import { LocalClient } from "../embedded/local-client.ts";
import { loadConfig } from "./config.ts";
import { startServer } from "./server.ts";

/** The interval at which a draining engine checks its attempts. */
const DRAIN_POLL_MS = 10;
const quiet = { log: () => {} };

/** Creates handlers whose "slow" step waits at a gate. `ran` lists the step functions that have started. */
function shop() {
  const gate = new Gate();
  const ran: string[] = [];
  const slow = ({ signal }: { signal: AbortSignal }) => {
    ran.push("slow");
    return gate.pass(signal);
  };
  const next = () => void ran.push("next");
  const handlers = service("shop", {
    steps: async (ctx: Context) => {
      await ctx.run("slow", slow);
      await ctx.run("next", next);
    },
    undos: async (ctx: Context) => {
      await ctx.run("one", () => 1, { undo: next });
      await ctx.run("two", () => 2, { undo: (_, step) => slow(step) });
      throw new TerminalError("sold out");
    },
  });
  return { gate, ran, handlers, services: [handlers] };
}

async function server(data: string, url: string, drainTimeout: string) {
  const settings = { data, "ingress.port": 0, "admin.port": 0, "session.drainTimeout": drainTimeout };
  const running = await startServer({ config: loadConfig({ arguments: settings }), onLog: () => {} });
  const headers = { "content-type": "application/json" };
  await fetch(`${running.adminUrl}/deployments`, {
    method: "POST",
    headers,
    body: JSON.stringify({ uri: url }),
  });
  return { client: new LocalClient(running.engine), close: () => running.close() };
}

function ended(outcome: Promise<unknown>): Promise<unknown> {
  return outcome.catch((error: Error) => assert.equal(error.message, "sold out"));
}

for (const name of ["steps", "undos"] as const) {
  describe(`in-flight ${name}`, () => {
    it("are resumed by the next program that opens the directory", async () => {
      using directory = new TemporaryDirectory();
      const { gate, ran, handlers, services } = shop();
      const options = { dir: directory.path, services, drainTimeout: "1m", ...quiet };
      const first = await Holdfast.open(options);
      const { invocationId } = await first.send(handlers[name]);
      await until(() => ran.length === 1);
      void first.close();
      gate.open();
      await first.close();
      assert.deepEqual(ran, ["slow"]);
      await using second = await Holdfast.open(options);
      await ended(second.handle(invocationId).attach());
      assert.deepEqual(ran, ["slow", "next"]);
    });

    it("are resumed by the next handler process without counting as a failure", async () => {
      const { gate, ran, handlers, services } = shop();
      const options = { services, port: await freePort(), drainTimeout: "1m", ...quiet } as const;
      let endpoint = await serve(options);
      const reach = { endpoints: new Map(), url: endpoint.url, close: () => endpoint.close() };
      await using world = await SessionWorld.open(reach);
      const handle = await world.client.send(handlers[name]);
      await until(() => ran.length === 1);
      void endpoint.close();
      gate.open();
      await endpoint.close();
      await until(() => world.row(handle.invocationId).attempt > 1);
      assert.deepEqual([ran, world.row(handle.invocationId).retryCount], [["slow"], 0]);
      endpoint = await serve(options);
      await ended(handle.attach());
      assert.deepEqual(ran, ["slow", "next"]);
    });

    for (const outlasts of [false, true]) {
      it(
        outlasts
          ? "continue after their server stops, and the next server receives the result"
          : "complete before their server stops",
        async (t) => {
          using directory = new TemporaryDirectory();
          const { gate, ran, handlers, services } = shop();
          const endpoint = await serve({ services, port: 0, ...quiet });
          const first = await server(directory.path, endpoint.url, outlasts ? "20ms" : "1m");
          const { invocationId } = await first.client.send(handlers[name]);
          await until(() => ran.length === 1);
          const { mock: timers } = t.mock.method(systemClock, "after");
          const closed = first.close();
          const drainPolls = () => timers.calls.filter((call) => call.arguments[0] === DRAIN_POLL_MS).length;
          await (outlasts ? closed : until(() => drainPolls() > 2));
          if (!outlasts) gate.open();
          await closed;
          const second = await server(directory.path, endpoint.url, "1m");
          gate.open();
          await ended(second.client.handle(invocationId).attach());
          await second.close();
          await endpoint.close();
          assert.deepEqual(ran, ["slow", "next"]);
        },
      );
    }
  });
}

it("a closing endpoint aborts its own steps that have outlasted their server", async (t) => {
  const signals: AbortSignal[] = [];
  const gate = new Gate();
  const handlers = service("shop", {
    wait: (ctx: Context) => ctx.run("wait", ({ signal }) => (signals.push(signal), gate.pass(signal))),
  });
  const outlastServer = async () => {
    using directory = new TemporaryDirectory();
    const endpoint = await serve({ services: [handlers], port: 0, drainTimeout: "20ms", ...quiet });
    t.after(() => endpoint.close());
    const { client, close } = await server(directory.path, endpoint.url, "20ms");
    const arrivals = gate.arrivals;
    await client.send(handlers.wait);
    await until(() => gate.arrivals > arrivals);
    await close();
    return endpoint;
  };
  const closing = await outlastServer();
  await outlastServer();
  const aborted = () => signals.map((signal) => signal.aborted);
  assert.deepEqual(aborted(), [false, false]);
  await closing.close();
  await until(() => signals[0].aborted);
  assert.deepEqual(aborted(), [true, false]);
});

describe("a closing engine", () => {
  const open = (dir: string, services: readonly Servable[], drainTimeout: string) =>
    Holdfast.open({ dir, services, drainTimeout, ...quiet });

  it("keeps the result of a step whose handler fails concurrently, even in the final tick", async () => {
    const [step, handler] = [new Gate(), new Gate()];
    const flaky = service("flaky", {
      go: async (ctx) => {
        const running = ctx.run("slow", ({ signal }) => step.pass(signal));
        if (ctx.attempt === 1) await handler.pass().then(() => Promise.reject(new Error("down")));
        await running;
      },
    });
    // Here the draining engine checks its attempts before the end of each tick.
    let look = () => {};
    const clock = {
      ...systemClock,
      after: (ms, wake) => (ms === DRAIN_POLL_MS ? ((look = wake), () => {}) : systemClock.after(ms, wake)),
      soon: (run) => (look(), systemClock.soon(run)),
    };
    const options = { clock, drainMs: 60_000, settings: quickRetries(3) };
    await using world = await SessionWorld.open(await inProcess([flaky]), options);
    const { invocationId } = await world.client.send(flaky.go);
    await until(() => step.arrivals === 1);
    const closed = world.engine.close();
    handler.open();
    await settle();
    step.open();
    await closed;
    await world.crash();
    await world.client.handle(invocationId).attach();
    assert.equal(step.arrivals, 1);
  });

  it("aborts a step that exceeds drainTimeout", async () => {
    using directory = new TemporaryDirectory();
    const signals: AbortSignal[] = [];
    const endless = service("endless", {
      go: (ctx) => ctx.run("wait", ({ signal }) => new Promise<void>(() => void signals.push(signal))),
    });
    const engine = await open(directory.path, [endless], "30ms");
    await engine.send(endless.go);
    await until(() => signals.length === 1);
    await engine.close();
    assert.equal(signals[0]?.aborted, true);
    await assert.rejects(open(directory.path, [], "soon"), /drainTimeout must be a duration/);
  });
});
