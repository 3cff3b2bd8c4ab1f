/** Handlers and clients in Go and TypeScript exchange encrypted values through a real server, and rotate their keys. */
import assert from "node:assert/strict";
import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";

import { runProgram, until } from "@holdfast/testkit";

import { ROOT } from "../../source-files.ts";
import { lacksGo } from "../testing/go-checks.ts";
import {
  CARD,
  codecOf,
  EncryptedDeployment,
  goClient,
  type Keys,
  tsClient,
} from "./testing/encrypted-deployment.ts";

const SOURCES = ["step", "call", "awakeable", "signal", "event", "send", "promise", "approved", "state"];
const RESULT = SOURCES.map((source) => `${CARD} ${source}`).join(", ");
const LOG = ["writer", "item", "handler"].map((source) => `${CARD} ${source}`);

/** Returns true if a file contains the text, or its Base64 form at any alignment. */
function isStored(directory: string, text: string): boolean {
  const forms = [0, 1, 2].map((skipped) => Buffer.from(text.slice(skipped)).toString("base64").slice(0, -4));
  return readdirSync(directory, { recursive: true, withFileTypes: true })
    .filter((entry) => entry.isFile())
    .map((entry) => readFileSync(join(entry.parentPath, entry.name)))
    .some((content) => [text, ...forms].some((form) => content.includes(form)));
}

test("Go and TypeScript share encrypted values", { skip: lacksGo, timeout: 900_000 }, async (t) => {
  await using deployment = new EncryptedDeployment();
  const directory = join(ROOT, "sdks/go/integration");
  await runProgram("go", ["build", "-o", deployment.program, "./encryption/interop"], { directory });
  await deployment.start(["old"], ["old"]);
  const register = (port: number) =>
    deployment.admin("/deployments", { url: `http://127.0.0.1:${port}`, force: true, breaking: true });
  const swap = async (keys: Keys, next: string) => {
    const place = { kind: "input", service: "vault", handler: "swap", key: "ada" } as const;
    const output = await deployment.send(codecOf(keys), "/vault/ada/swap", next, place);
    return codecOf(keys).decode(output, { ...place, kind: "output" });
  };
  const clients = Object.entries({ go: goClient(deployment), ts: tsClient(deployment) });
  const waiting = new Map<string, string>();

  await t.test("each language reads the other's state", async () => {
    await register(deployment.ports.ts);
    assert.equal(await swap(["old"], `${CARD} from ts`), "");
    await register(deployment.ports.go);
    assert.equal(await swap(["old"], `${CARD} from go`), `${CARD} from ts`);
    await register(deployment.ports.ts);
    assert.equal(await swap(["old"], CARD), `${CARD} from go`);
  });

  await t.test("each client starts the other language's workflow, and reads its stream", async () => {
    for (const [name, client] of clients) {
      waiting.set(name, await client.submit(["old"], `${name}-first-order-key`));
      assert.deepEqual(await client.log(["old"], `${name}-first-order-key`), LOG);
    }
  });

  await t.test("without the old key, both workflows pause and name it", async () => {
    await deployment.start(["new"], ["new"]);
    for (const [name, client] of clients) {
      await client.approve(["new"], `${name}-first-order-key`);
      const describe = () => deployment.admin(`/invocations/${waiting.get(name)}`);
      await until(async () => (await describe()).status === "paused");
      assert.match(JSON.stringify(await describe()), /is encrypted with the key \\"old\\"/);
    }
  });

  await t.test("with both keys, they resume, and new workflows run on different current keys", async () => {
    await deployment.start(["new", "old"], ["old", "new"]);
    for (const [name, client] of clients) {
      await deployment.admin(`/invocations/${waiting.get(name)}/resume`, {});
      assert.equal(await client.result(["new", "old"], `${name}-first-order-key`), RESULT);
      await client.submit(["new"], `${name}-second`);
      await client.approve(["old"], `${name}-second`);
      assert.equal(await client.result(["new", "old"], `${name}-second`), RESULT);
    }
  });

  await t.test("after the rotation, new workflows need only the new key", async () => {
    await deployment.start(["new", "old"], ["new", "old"]);
    for (const [name, client] of clients) {
      await client.submit(["new"], `${name}-third`);
      assert.deepEqual(await client.log(["new"], `${name}-third`), LOG);
      await client.approve(["new"], `${name}-third`);
      assert.equal(await client.result(["new"], `${name}-third`), RESULT);
    }
  });

  await t.test("the data directory has the workflows' keys, but no value", async () => {
    await deployment.engine.kill();
    const data = deployment.directory.file("data");
    for (const [name] of clients) assert.ok(isStored(data, `${name}-first-order-key`));
    assert.ok(!isStored(data, CARD));
  });
});
