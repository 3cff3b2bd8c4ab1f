/** Tests cleanup after a failed startup, and what happens to in-flight work when another process takes over a directory. */

import assert from "node:assert/strict";
import { once } from "node:events";
import { createServer } from "node:net";
import { test } from "node:test";

import { ENDPOINT_FACTORY_KEY, type Servable } from "@holdfast/protocol";
import { service } from "@holdfast/sdk";
import { temporaryDirectory, until } from "@holdfast/testkit";

import { Holdfast } from "../embedded/holdfast.ts";
import { loadConfig, type LoadedConfig } from "./config.ts";
import { startServer } from "./server.ts";

const napper = service("napper", {
  nap: async (ctx) => {
    await ctx.sleep("300ms");
    return "rested";
  },
});

function configOf(directory: string, settings: Record<string, unknown> = {}): LoadedConfig {
  return loadConfig({ arguments: { data: directory, "ingress.port": 0, "admin.port": 0, ...settings } });
}

test("a server whose port is in use releases the directory and closes the engine", async (t) => {
  const directory = temporaryDirectory(t);
  const other = createServer().listen(0, "127.0.0.1");
  await once(other, "listening");
  const { port } = other.address() as { port: number };
  for (const key of ["ingress.port", "admin.port"]) {
    await assert.rejects(startServer({ config: configOf(directory, { [key]: port }) }), {
      code: "EADDRINUSE",
    });
  }
  other.close();
  const warnings: string[] = [];
  const server = await startServer({ config: configOf(directory), onWarning: (text) => warnings.push(text) });
  await server.close();
  assert.deepEqual(
    warnings.filter((text) => text.includes("checkpoint")),
    [],
  );
});

/** Simulates handlers from an SDK that does not know the engine's reserved names. */
function endpointNamed(name: string): Servable {
  return {
    [ENDPOINT_FACTORY_KEY]: (_definitions, host) => {
      const endpoint = napper[ENDPOINT_FACTORY_KEY]([napper], host);
      const services = endpoint.manifest.services.map((manifest) => ({ ...manifest, name }));
      return {
        manifest: { ...endpoint.manifest, services },
        open: (start, engine) => endpoint.open(start, engine),
      };
    },
  };
}

test("an embedded engine that fails to start releases its directory", async (t) => {
  const dir = temporaryDirectory(t);
  await assert.rejects(Holdfast.open({ dir, services: [endpointNamed("openapi")] }), /"openapi"/);
  const engine = await Holdfast.open({ dir, services: [napper] });
  await engine.close();
});

test("an embedded engine's in-flight invocations wait without being paused while a server uses the directory", async (t) => {
  const dir = temporaryDirectory(t);
  const before = await Holdfast.open({ dir, services: [napper] });
  const { invocationId } = await before.send(napper.nap);
  await before.close();

  const server = await startServer({ config: configOf(dir) });
  const row = () => server.engine.tables.invocations.get(invocationId);
  await until(() => row()?.lastFailure);
  assert.equal(row()?.lastFailure?.code, "deployment-unavailable");
  assert.notEqual(row()?.status, "paused");
  await server.close();

  const after = await Holdfast.open({ dir, services: [napper] });
  assert.equal(await after.handle(invocationId).attach(), "rested");
  await after.close();
});
