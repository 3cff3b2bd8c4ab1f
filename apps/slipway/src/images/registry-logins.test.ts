import assert from "node:assert/strict";
import { mkdirSync, writeFileSync } from "node:fs";
import { createServer } from "node:https";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import { describe, it } from "node:test";

import { makeCertificate, needsPosix, TemporaryDirectory } from "@holdfast/testkit";

import { baseImageLogins } from "../builders/dockerfile/image-build.ts";
import { encodePullSecretLogin, pullSecretWarnings } from "../model/registry-credentials.ts";
import { listenDuringTest, startProxy } from "../network/testing/proxies.ts";
import { openImages } from "../testing/image-harness.ts";
import { makeImage } from "../testing/synthetic-images.ts";
import { RegistryLogins } from "./registry-logins.ts";
import { RemoteRepository } from "./remote-repository.ts";

const UNIX = { skip: needsPosix("shell scripts and colons in file names") };
const HELPER = `#!/bin/sh
read server
case $server in
  token.*) echo '{"Username":"<token>","Secret":"refresh"}';;
  none.*) echo 'credentials not found in native keychain'; exit 1;;
  *) echo '{"Username":"'$server'","Secret":"s"}';;
esac`;
const image = makeImage();
const named = (username) => ({ username, password: "p" });

function loginsOf(file, environment = {}) {
  const folder = new TemporaryDirectory().path;
  writeFileSync(join(folder, "config.json"), typeof file === "string" ? file : JSON.stringify(file));
  writeFileSync(join(folder, "docker-credential-mine"), HELPER, { mode: 0o700 });
  return new RegistryLogins(undefined, { DOCKER_CONFIG: folder, PATH: folder, HOME: folder, ...environment });
}

async function userOf(file, registry, environment) {
  return (await loginsOf(file, environment).find(registry, "team/api")).credentials?.username;
}

describe("config.json", () => {
  it("matches keys with schemes, ports, paths and aliases, and no other registry", async () => {
    for (const [registry, keys, expected] of [
      ["r.test", ["r.test:5000", "r.test.other", "x.r.test"], undefined],
      ["r.test", ["https://R.test:443/v2/"], 0],
      ["r.test:443", ["http://r.test"], 0],
      ["r.test", ["https://r.test", "r.test/team", "r.test"], 2],
      ["r.test", ["r.test/other", "r.test/team", "r.test/team/api", "r.test/team/ap"], 2],
      ["r.test", ["r.test/other", "https://r.test/v1/"], 1],
      ["docker.io", ["docker.io", "https://index.docker.io/v1/"], 1],
      ["index.docker.io", ["registry-1.docker.io"], 0],
    ]) {
      const auths = Object.fromEntries(keys.map((key) => [key, named(key)]));
      assert.equal(await userOf({ auths }, registry), keys[expected]);
    }
  });

  it("may be empty, or have a byte-order mark, nulls and other capitalization", async () => {
    assert.equal(await userOf("", "r.test"), undefined);
    const file = `\uFEFF{"credHelpers":null,"Auths":{"a.test":null,"r.test":{"Auth":"${btoa("ada:a:b")}"}}}`;
    assert.deepEqual(await loginsOf(file).find("r.test"), {
      credentials: { username: "ada", password: "a:b" },
    });
  });

  it("is not quoted in errors", async () => {
    const isClean = (error) => error.code === "registry_denied" && !error.message.includes("hunter2");
    await assert.rejects(loginsOf('{"auths": hunter2').find("r.test"), isClean);
  });

  it("prefers the variable, then the helper, the store and the file", UNIX, async () => {
    const auths = { "r.test": named("file"), "none.test": named("file") };
    const DOCKER_AUTH_CONFIG = JSON.stringify({ auths: { "r.test": named("variable") } });
    const store = { auths, credsStore: "mine" };
    assert.equal(await userOf(store, "r.test", { DOCKER_AUTH_CONFIG }), "variable");
    assert.equal(
      await userOf({ auths, credsStore: "gone", credHelpers: { "r.test": "mine" } }, "r.test"),
      "r.test",
    );
    assert.equal(await userOf(store, "r.test"), "r.test");
    assert.equal(await userOf(store, "docker.io"), "https://index.docker.io/v1/");
    assert.equal(await userOf(store, "none.test"), "file");
    assert.equal(await userOf({ ...store, credHelpers: { "r.test": "" } }, "r.test"), "file");
    await assert.rejects(
      userOf({ credHelpers: { "r.test": "gone" } }, "r.test"),
      /gone, .* is not on Slipway's PATH/,
    );
  });

  it("gives tokens to builds and clusters, or warns", UNIX, async () => {
    const logins = loginsOf({
      credHelpers: { "token.test": "mine" },
      auths: { "r.test": { registrytoken: "t" } },
    });
    const bases = ["token.test", "r.test"].map((registry) => ({ registry, repository: "base" }));
    const { content, warnings } = await baseImageLogins(logins, bases);
    assert.equal(JSON.parse(content).auths["token.test/base"].identitytoken, "refresh");
    assert.match(warnings.join(), /"registrytoken" for r\.test/);
    const [identity, bearer] = await Promise.all(
      bases.map(async ({ registry }) => (await logins.find(registry)).credentials),
    );
    assert.equal(atob(encodePullSecretLogin(identity)), "00000000-0000-0000-0000-000000000000:refresh");
    assert.equal(encodePullSecretLogin(bearer), undefined);
    const warned = [
      ["a.azurecr.io", identity],
      ["r.test", identity],
      ["r.test", bearer],
      ["r.test", named("ada")],
    ];
    assert.deepEqual(
      warned.map((each) => pullSecretWarnings(...each).length),
      [0, 1, 1, 0],
    );
  });
});

/** r.test:443, reachable only through a proxy. It needs a client certificate, and redirects authorized requests to a CDN. */
async function privateRegistry(t, file) {
  const authority = makeCertificate({ names: ["authority"] });
  const { cert, key } = makeCertificate({ names: ["r.test", "cdn.test"], issuer: authority });
  const respond = async (request, response) => {
    const { host, authorization } = request.headers;
    const form = new URLSearchParams(await text(request));
    if (host === "cdn.test") return response.writeHead(authorization ? 400 : 200).end(image.manifest);
    if (request.url.startsWith("/token")) {
      const isValid = form.get("refresh_token") === "refresh" || authorization === `Basic ${btoa("ada:p")}`;
      return response.writeHead(isValid ? 200 : 401).end('{"access_token":"access"}');
    }
    if (authorization === "Bearer access" || request.url.includes("/public/"))
      return response.writeHead(307, { location: "https://cdn.test/manifest" }).end();
    return response.writeHead(401, { "www-authenticate": 'Bearer realm="https://r.test/token"' }).end();
  };
  const port = await listenDuringTest(
    t,
    createServer(
      { cert, key, ca: authority.cert, requestCert: true },
      (request, response) => void respond(request, response),
    ),
  );
  const proxy = await startProxy(t, "http", port);
  const logins = loginsOf(file, { HTTPS_PROXY: proxy.url });
  const folder = join(logins.environment.HOME, ".docker/certs.d/r.test");
  const client = makeCertificate({ names: ["ada"], issuer: authority });
  mkdirSync(folder, { recursive: true });
  for (const [name, pem] of [
    ["ca.crt", authority.cert],
    ["own.cert", client.cert],
    ["own.key", client.key],
  ])
    writeFileSync(join(folder, name), pem);
  const read = (registry) =>
    new RemoteRepository({ registry, repository: "api", actions: "pull", logins, signal: t.signal }).manifest(
      "1",
    );
  return { read, proxy, environment: logins.environment };
}

describe("a registry with a private certificate authority behind a proxy", UNIX, () => {
  for (const entry of [named("ada"), { identitytoken: "refresh" }, { registrytoken: "access" }])
    it(`accepts ${Object.keys(entry).join(" and ")}`, async (t) => {
      const { read, proxy } = await privateRegistry(t, { auths: { "r.test": entry } });
      assert.equal((await read("r.test:443")).digest, image.digest);
      assert.deepEqual([...new Set(proxy.targets)], ["r.test:443", "cdn.test:443"]);
      await assert.rejects(read("cdn.test"), { code: "registry_unavailable", message: /CERT|UNABLE_TO/ });
    });

  it("serves only public images while the credential store fails", async (t) => {
    const { environment } = await privateRegistry(t, { credsStore: "gone" });
    const { images } = await openImages({ environment });
    const reference = `r.test/public@${image.digest}`;
    assert.deepEqual(await images.pullOf(reference), { reference });
    await assert.rejects(images.pullOf(`r.test/api@${image.digest}`), {
      name: "RegistryUnavailableError",
      message: /docker-credential-gone/,
    });
  });
});
