/** A server with one deployment, both of which a test can stop and start again at the same addresses. */

import assert from "node:assert/strict";
import { createHmac } from "node:crypto";
import type { TestContext } from "node:test";

import { serve } from "@holdfast/sdk";
import { BUSY_MACHINE_SETTINGS, freePort, TemporaryDirectory, type Json } from "@holdfast/testkit";

import { loadConfig } from "../config.ts";
import { startServer } from "../server.ts";

/** A request with GitHub's signature, whose delivery ID is `id`. */
export function signedByGitHub(id: string, { secret = "secret", body = JSON.stringify({ id }) } = {}) {
  const signature = `sha256=${createHmac("sha256", secret).update(body).digest("hex")}`;
  const headers = { "content-type": "application/json", "x-github-delivery": id };
  return { body, headers: { ...headers, "x-hub-signature-256": signature } };
}

export async function request(url: string, init: RequestInit = {}) {
  const response = await fetch(url, { method: "POST", ...init });
  const text = await response.text();
  const type = response.headers.get("content-type") ?? "";
  return {
    status: response.status,
    type,
    text,
    json: (type.includes("json") ? JSON.parse(text) : {}) as Json,
  };
}

export async function startWebhookServer(t: TestContext, services, settings = {}) {
  const directory = new TemporaryDirectory();
  const port = await freePort();
  const config = loadConfig({
    arguments: {
      data: directory.path,
      "ingress.port": 0,
      "admin.port": 0,
      ...BUSY_MACHINE_SETTINGS,
      ...settings,
    },
  });
  const start = () => startServer({ config, onLog: () => {} });
  let endpoint;
  const harness = {
    dir: directory.path,
    server: await start(),
    async startHandlers(code = services) {
      endpoint = await serve({ services: code, port, log: () => {} });
    },
    async stopHandlers() {
      await endpoint?.close({ drainTimeout: 0 });
      endpoint = undefined;
    },
    async restartServer() {
      await harness.server.close();
      harness.server = await start();
    },
    async register(options = {}) {
      const { status, text } = await harness.admin("POST", "/deployments", { url: endpoint.url, ...options });
      assert.ok(status < 300, text);
      return text;
    },
    post: (path: string, init: RequestInit = {}) => request(harness.server.ingressUrl + path, init),
    admin: (method: string, path: string, body?: unknown) =>
      request(harness.server.adminUrl + path, {
        method,
        headers: { "content-type": "application/json" },
        ...(body !== undefined && { body: JSON.stringify(body) }),
      }),
    get: async (path: string) => (await harness.admin("GET", path)).json,
  };
  t.after(async () => {
    await harness.server.close();
    await harness.stopHandlers();
    directory[Symbol.dispose]();
  });
  await harness.startHandlers();
  await harness.register();
  return harness;
}
