/** A fixture for tests of release incidents: a server with a healthy release that a rollback can return to. */
import assert from "node:assert/strict";
import type { TestContext } from "node:test";

import { rollbackPlanWarnings, type RollBack, type Servable } from "@holdfast/protocol";
import { handler, object, serve, service, TerminalError } from "@holdfast/sdk";

import { serveAdmin } from "./harness-admin.ts";
import { WatchHarness } from "./watch-harness.ts";

export const retry = { attempts: 100, initial: "1h", max: "1h" } as const;
export const stalls = new Error("no zone");
export const rejects = new TerminalError("invalid manifest");

/** `step` names the only step, so releases with different names are incompatible. */
export function code(error?: Error, step = "route") {
  const go = handler({ retry }, (ctx) => ctx.run(step, () => (error ? Promise.reject(error) : undefined)));
  return { plain: service("plain", { go }), keyed: object("keyed", { go }) };
}

/** Starts with a healthy release that is served at an address, so that a rollback to it is possible. */
export async function start(t: TestContext) {
  const { plain, keyed } = code();
  const harness = await WatchHarness.start(t, [plain, keyed]);
  const send = async (count: number, key?: string): Promise<void> => {
    const { client } = harness.past;
    const one = (n: number) =>
      key === undefined ? client.send(plain.go) : client.send(keyed.go, key + (n % 4));
    await Promise.all(Array.from({ length: count }, (_, n) => one(n)));
    await harness.after(0);
  };
  await send(25);
  await send(8, "key");
  const serveAt = async (name: string, services: Servable[] = [plain, keyed]): Promise<void> => {
    const served = await serve({ services, port: 0, log: () => {}, drainTimeout: 0 });
    t.after(() => served.close());
    await harness.past.moveTo(name, served.url);
  };
  await serveAt("first");
  const release = async (name: string, error?: Error, step?: string): Promise<void> => {
    await harness.after(1);
    await harness.release(name, Object.values(code(error, step)));
  };
  const post = async (path: string, request: object) => {
    const { url, token } = await serveAdmin(t, harness);
    const headers = { authorization: `Bearer ${token}`, "content-type": "application/json" };
    const response = await fetch(url + path, { method: "POST", headers, body: JSON.stringify(request) });
    return { status: response.status, body: await response.json() };
  };
  const rollBack = async (request = {}): Promise<RollBack> => {
    const { status, body } = await post("/services/plain/roll-back", { reason: "test", ...request });
    assert.equal(status, 200, JSON.stringify(body));
    return body;
  };
  const incident = async () => {
    const [found] = (await harness.after(2)).open;
    return { ...found, kinds: found.actions.map(({ kind }) => kind) };
  };
  /** Returns the warnings in the plan of the rollback that the incident suggests. */
  const warnings = async (): Promise<string> => {
    const [{ service: name, to }] = (await incident()).actions;
    const { body } = await post(`/services/${name}/roll-back`, { dryRun: true, to });
    return rollbackPlanWarnings(body).join("\n");
  };
  return { harness, send, release, post, rollBack, serveAt, incident, warnings };
}
