/** Tests that the CLI and the client pass bytes to raw handlers unchanged. */
import assert from "node:assert/strict";
import { writeFile } from "node:fs/promises";
import { join } from "node:path";
import { test } from "node:test";

import { connect } from "@holdfast/client";
import { handler, raw, serve, service, workflow } from "@holdfast/sdk";
import { loadConfig, startServer } from "@holdfast/server";
import { TemporaryDirectory } from "@holdfast/testkit";

import { runInProcess } from "./testing/run-in-process.ts";

const describe = async (ctx, body: Uint8Array) =>
  `${Buffer.from(body).toString("hex")} ${ctx.headers.get("content-type")}`;
const files = service("files", { store: handler({ input: raw }, describe) });
const upload = workflow("upload", { input: raw }, describe);

test("the client and `call --raw` send the input's bytes", async () => {
  await using opened = new AsyncDisposableStack();
  const { path: directory } = opened.use(new TemporaryDirectory());
  const config = loadConfig({
    arguments: { data: join(directory, "data"), "ingress.port": 0, "admin.port": 0 },
  });
  const server = opened.adopt(await startServer({ config, onLog: () => {} }), (each) => each.close());
  const { url } = opened.adopt(await serve({ services: [files, upload], port: 0 }), (each) => each.close());
  const client = connect({ url: server.ingressUrl, adminUrl: server.adminUrl });
  await client.admin.deployments.register({ url });

  const bytes = Uint8Array.of(0xff, 0);
  assert.equal(await client.call(files.store, bytes), "ff00 application/octet-stream");
  assert.equal(await (await client.send(files.store, "é")).attach(), "c3a9 text/plain; charset=utf-8");
  assert.equal(
    await client.call(files.store, bytes, { headers: { "Content-Type": "image/png" } }),
    "ff00 image/png",
  );
  await client.workflow(upload, "one").submit(bytes);
  assert.equal(await client.workflow(upload, "one").attach(), "ff00 application/octet-stream");

  await writeFile(join(directory, "image"), bytes);
  const variables = { HOLDFAST_INGRESS_URL: server.ingressUrl, HOLDFAST_ADMIN_URL: server.adminUrl };
  const call = async (...words: string[]) => {
    const { stdout, stderr } = await runInProcess(["call", "files/store", "--raw", ...words], {
      variables,
      directory,
      stdin: " \n",
    });
    assert.equal(stderr, "");
    return JSON.parse(stdout);
  };
  assert.equal(await call("@image", "--header", "content-type:image/png"), "ff00 image/png");
  assert.equal(await call("a=1"), "613d31 application/octet-stream");
  assert.equal(await call("-"), "200a application/octet-stream");
});
