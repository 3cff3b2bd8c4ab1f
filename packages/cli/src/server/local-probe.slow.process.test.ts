import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { test } from "node:test";

import { EngineProcess, freePort, holdfast, makeCertificate, TemporaryDirectory } from "@holdfast/testkit";

const probe = async (environment: NodeJS.ProcessEnv, state = "--live") =>
  (await holdfast(["health", state, "--local"], { environment })).code;

test("health --local uses the port in the environment, unless an address is specified", async () => {
  using data = new TemporaryDirectory();
  await using engine = await EngineProcess.start({ data: data.path });
  const unused = { HOLDFAST_ADMIN_PORT: String(await freePort()) };
  const own = { HOLDFAST_ADMIN_HOST: "0.0.0.0", HOLDFAST_ADMIN_PORT: new URL(engine.adminUrl).port };
  assert.equal(await probe(own), 0);
  const proxy = {
    NODE_USE_ENV_PROXY: "1",
    HTTP_PROXY: `http://127.0.0.1:${await freePort()}`,
    http_proxy: undefined,
    NO_PROXY: "",
    no_proxy: "",
  };
  assert.equal(await probe({ ...own, ...proxy }), 0);
  assert.equal(await probe(unused), 5);
  assert.equal(await probe({ ...unused, HOLDFAST_ADMIN_URL: engine.adminUrl }), 0);
  assert.equal((await holdfast(["health", "--local", "--admin-url", engine.adminUrl])).code, 2);
});

test("health --local uses TLS if the settings file has a certificate, even one for another name", async () => {
  using folder = new TemporaryDirectory();
  const { cert, key } = makeCertificate({ names: ["holdfast.example.com"] });
  writeFileSync(folder.file("server.pem"), cert + key);
  const settings = { "admin.tls.certFile": folder.file("server.pem") };
  await using engine = await EngineProcess.start({ data: folder.file("data"), settings });
  const environment = { HOLDFAST_CONFIG: folder.file("settings.json") };
  const file = { ...settings, "admin.port": new URL(engine.adminUrl).port };
  writeFileSync(environment.HOLDFAST_CONFIG, JSON.stringify(file));
  assert.deepEqual([await probe(environment), await probe(environment, "--ready")], [0, 0]);
  await engine.kill();
  assert.equal(await probe(environment), 5);
});
