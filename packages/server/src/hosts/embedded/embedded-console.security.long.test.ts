/** Tests the console of an embedded engine. */

import assert from "node:assert/strict";
import { request } from "node:http";
import { join } from "node:path";
import { test } from "node:test";

import { service } from "@holdfast/sdk";
import { TemporaryDirectory, until } from "@holdfast/testkit";

import { Holdfast } from "./holdfast.ts";

const folder = new TemporaryDirectory().path;
let steps = 0;
const mail = service("mail", {
  send: async (ctx, to: string) => await ctx.run("send", () => `${to} ${++steps}`),
});
const open = (name, console) => Holdfast.open({ dir: join(folder, name), services: [mail], console });

function statusOf(url, headers) {
  return new Promise((resolve, reject) => {
    request(url, { headers }, (response) => resolve(response.resume().statusCode))
      .on("error", reject)
      .end();
  });
}

test("operators can read, run actions and run SQL queries on loopback until the engine closes", async () => {
  await using engine = await open("served", { port: 0 });
  const url = engine.consoleUrl;
  assert.match(url, /^http:\/\/127\.0\.0\.1:/);
  const get = async (path) => await (await fetch(url + path)).json();
  const post = (path, body) =>
    fetch(url + path, {
      method: "POST",
      headers: { "content-type": "application/json", accept: "application/json" },
      body: JSON.stringify(body),
    });
  const { invocationId } = await engine.send(mail.send, "ada", { delay: "3d" });
  assert.equal((await get(`/invocations/${invocationId}`)).status, "scheduled");
  assert.ok((await post(`/invocations/${invocationId}/cancel`, {})).ok);
  await until(async () => (await get(`/invocations/${invocationId}`)).status === "completed");
  const counted = await post("/query", { query: "SELECT count(*) AS n FROM sys_invocation" });
  assert.deepEqual((await counted.json()).rows, [{ n: 1 }]);
  assert.match(JSON.stringify(await get("/audit")), /cancel/);

  const settings = JSON.stringify(await get("/config"));
  assert.match(settings, /admin\.port/);
  assert.doesNotMatch(settings, /retry\.maxAttempts|ingress\.port/, "the engine has options of its own");
  assert.equal(await statusOf(`${url}/invocations`, { host: "elsewhere.example" }), 421);
  assert.equal(await statusOf(`${url}/invocations`, { origin: "https://elsewhere.example" }), 403);

  await engine.close();
  await assert.rejects(fetch(`${url}/health`));
});

test("no port is opened unless the console is enabled", async () => {
  await using engine = await open("none", undefined);
  assert.equal(engine.consoleUrl, undefined);
});

test("a non-loopback address requires a token, and the token is required for every request", async () => {
  await assert.rejects(open("open", { host: "0.0.0.0", port: 0, token: undefined }), {
    message: /admin\.token is not set/,
    hint: /^Set console\.token/,
  });
  await using engine = await open("open", { port: 0, token: "sesame" });
  const url = `${engine.consoleUrl}/invocations`;
  assert.equal(await statusOf(url, {}), 401);
  assert.equal(await statusOf(url, { authorization: "Bearer sesame" }), 200);
});

test("a port that is in use or an ineffective option fails startup and releases the directory", async () => {
  await using first = await open("first", { port: 0 });
  await assert.rejects(open("second", { port: Number(new URL(first.consoleUrl).port) }), /in use/);
  await assert.rejects(open("second", true), /console must be an options object/);
  await assert.rejects(open("second", { prot: 1 }), /no option "prot"/);
  await assert.rejects(
    open("second", { settings: { "retry.factor": 3 } }),
    /applies only to a standalone server/,
  );
  await assert.rejects(open("second", { port: 0, settings: { "backup.restoreWindow": "8d" } }), {
    code: "config-invalid",
    message: /settings\.restoreWindowMs/,
  });
  await using second = await open("second", { port: 0 });
  assert.match(await second.call(mail.send, "bo"), /^bo /);
});
