/** A server in the test process whose handlers record the Kafka records that they receive. */
import assert from "node:assert/strict";

import { object, service, workflow } from "@holdfast/sdk";
import { BUSY_MACHINE_SETTINGS, TemporaryDirectory, until } from "@holdfast/testkit";

import { loadConfig } from "../config.ts";
import { startServer } from "../server.ts";

export async function serveKafka(t, settings = {}, more = []) {
  const folder = new TemporaryDirectory();
  const calls = [];
  const note = (ctx, input) =>
    ctx.run("note", () => void calls.push({ key: ctx.key, input, headers: Object.fromEntries(ctx.headers) }));
  const services = [
    service("mail", { send: note }),
    object("cart", { add: note }),
    workflow("order", note),
    ...more,
  ];
  const lines = [];
  const server = await startServer({
    config: loadConfig({
      arguments: {
        data: folder.path,
        "ingress.port": 0,
        "admin.port": 0,
        ...BUSY_MACHINE_SETTINGS,
        ...settings,
      },
    }),
    services,
    onLog: (line) => lines.push(line),
  });
  t.after(() => server.close().then(() => folder[Symbol.dispose]()));
  const responses = [];
  const send = async (method, path, body?: object) => {
    const content = body === undefined ? {} : { body: JSON.stringify(body) };
    const headers = { "content-type": "application/json" };
    const response = await fetch(server.adminUrl + path, { method, headers, ...content });
    const text = await response.text();
    responses.push(text);
    return { status: response.status, text, json: text.startsWith("{") ? JSON.parse(text) : undefined };
  };
  const get = async (path) => (await send("GET", path)).json;
  /** Creates a subscription, and returns a function that reads its current details. */
  const subscribe = async (source, sink, options = { "auto.offset.reset": "earliest" } as object) => {
    const request = { source: `kafka://${source}`, sink: `service://${sink}`, options };
    const { status, text, json } = await send("POST", "/subscriptions", request);
    assert.equal(status, 201, text);
    return Object.assign(() => get(`/subscriptions/${json.id}`), { id: json.id });
  };
  /** Waits for at least `count` calls, and returns the inputs of all calls. */
  const inputs = async (count) => {
    await until(
      () => calls.length >= count,
      () => `${count} calls, but there are ${calls.length}`,
    );
    return calls.map(({ input }) => input);
  };
  const problem = async (code) => (await get("/health")).problems?.find((one) => one.code === code)?.message;
  /** Returns everything that the server has logged or sent in a response. */
  const output = () => JSON.stringify(lines) + responses.join("");
  return { server, calls, send, get, subscribe, inputs, problem, output };
}

export function clusterAt({ address }) {
  return { "kafka.clusters": JSON.stringify([{ name: "main", brokers: [address] }]) };
}
