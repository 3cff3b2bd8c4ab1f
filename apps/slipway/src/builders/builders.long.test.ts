import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { once } from "node:events";
import { readdirSync, renameSync, utimesSync, writeFileSync } from "node:fs";
import { createServer } from "node:http";
import { join } from "node:path";
import { afterEach, describe, it } from "node:test";

import { until } from "@holdfast/testkit";

import { registryMissing, startRegistry } from "../testing/docker-registry.ts";
import { builderContract, buildRequest } from "./builder.contract.ts";
import { BASE_DOCKERFILE, deleteStorages, openBuilder as open } from "./testing/builder-harness.ts";

const notLinux = process.platform === "linux" ? undefined : "it looks at processes in /proc";
const noBuildah = spawnSync("buildah", ["--version"]).status === 0 ? undefined : "buildah is not installed";
const { signal } = new AbortController();

afterEach(deleteStorages);

describe("the builder, for processes", { skip: notLinux }, () => {
  builderContract(async (limits) => {
    const own = await open(limits);
    return {
      ...own,
      sourceOf: (build, settings) => own.put({ "slipway.json": { start: "x", build, ...settings } }),
    };
  });

  it("ignores a Dockerfile if containers are unavailable or slipway.json disables it", async () => {
    for (const [hasContainers, settings] of [
      [false, {}],
      [true, { dockerfile: false }],
    ]) {
      const own = await open({}, {}, hasContainers);
      const source = await own.put({ Dockerfile: "broken", "slipway.json": { start: "x", ...settings } });
      assert.equal((await own.builder.build(buildRequest(source), signal)).image, undefined);
    }
  });

  it("warns about an ignored Dockerfile, unless slipway.json disables it", async () => {
    const own = await open({}, {}, false);
    const warningOf = async (files, settings = {}) => {
      const source = await own.put({ ...files, "slipway.json": { start: "x", ...settings } });
      const { warnings = [] } = await own.builder.build(buildRequest(source), signal);
      return warnings.join();
    };
    assert.match(await warningOf({ Dockerfile: "" }), /^Dockerfile is ignored, .* --containers docker/);
    assert.match(await warningOf({ Containerfile: "" }), /^Containerfile is ignored/);
    assert.match(await warningOf({ "ci/web": "" }, { dockerfile: "ci/web" }), /^ci\/web is ignored/);
    assert.equal(await warningOf({ Dockerfile: "" }, { dockerfile: false }), "");
    assert.equal(await warningOf({}), "");
  });
});

describe("the builder, for images", { skip: notLinux ?? noBuildah }, () => {
  builderContract(async (limits) => {
    const own = await open(limits);
    const sourceOf = (script, settings = {}) =>
      own.put({
        Dockerfile: `${BASE_DOCKERFILE}ARG WORD\nCMD ["/app"]\nRUN ${script}\n`,
        "slipway.json": settings,
      });
    return { ...own, sourceOf };
  });

  it("warns about a duplicate key in slipway.json, with and without a Dockerfile", async () => {
    const own = await open();
    for (const files of [{}, { Dockerfile: BASE_DOCKERFILE }]) {
      const source = await own.put({ ...files, "slipway.json": '{ "start": "a", "start": "b" }' });
      const { warnings } = await own.builder.build(buildRequest(source), signal);
      assert.match(warnings.join(), /duplicate key "start"/);
    }
  });

  it("keeps secrets and ignored files out of the image, and does not reuse layers after a secret changes", async () => {
    const own = await open();
    const source = await own.put({
      "slipway.json": { dockerfile: "deploy/it's.Dockerfile" },
      "deploy/it's.Dockerfile": `${BASE_DOCKERFILE}ARG TOKEN\nCOPY . /source\nCMD ["/app"]\nLABEL slipway.json='{"release":"/app migrate"}'
RUN --mount=type=secret,id=TOKEN t=$(cat /run/secrets/TOKEN); echo "\${#t} [$TOKEN]" > made\n`,
      Procfile: "web: go run .\nrelease: go run . migrate\n",
      ".dockerignore": "private.txt\n",
      "private.txt": "hunter2",
    });
    const built = await own.builder.build(buildRequest(source, { variables: { TOKEN: "hunter2" } }), signal);
    assert.equal(await own.outputOf(built), "7 []\n");
    assert.deepEqual([built.start, built.release], ["", "/app migrate"]);
    for (const part of [...(await own.partsOf(built)), own.output.join()])
      assert.equal(part.includes("hunter2"), false);
    assert.match(own.output.join(), /ARG TOKEN gets no value/);
    const other = await own.builder.build(buildRequest(source, { variables: { TOKEN: "short" } }), signal);
    assert.equal(await own.outputOf(other), "5 []\n");
  });

  it("keeps HEALTHCHECK and STOPSIGNAL in the image", async () => {
    const own = await open();
    const source = await own.put({
      Dockerfile: `${BASE_DOCKERFILE}HEALTHCHECK CMD ["/up"]\nSTOPSIGNAL QUIT\nCMD ["/app"]\n`,
    });
    const { imageConfig } = await own.builder.build(buildRequest(source), signal);
    assert.partialDeepStrictEqual(imageConfig, { healthcheck: { command: ["/up"] }, stopSignal: 3 });
  });

  it("deletes layers that no build has used for two weeks", async () => {
    const [earlier, own] = [await open(), await open()];
    const files = { Dockerfile: `${BASE_DOCKERFILE}CMD ["/app"]` };
    await earlier.builder.build(buildRequest(await earlier.put(files)), signal);
    const storages = join(own.root, "buildah");
    renameSync(join(earlier.root, "buildah"), storages);
    const [name] = readdirSync(storages);
    renameSync(join(storages, name), join(storages, "old"));
    utimesSync(join(storages, "old"), 0, 0);
    await own.builder.build(buildRequest(await own.put(files)), signal);
    assert.deepEqual(readdirSync(storages), [name]);
  });

  for (const auth of ["basic", "bearer"]) {
    it(
      `uses a private registry with ${auth} authentication, even after the registry was full`,
      { skip: registryMissing() },
      async () => {
        await using registry = await startRegistry(auth);
        const own = await open({}, { registry: `${registry.host}/team`, registryAuth: registry.authFile });
        registry.setFull("team/shop", true);
        const building = own.builder.build(
          buildRequest(await own.put({ Dockerfile: `${BASE_DOCKERFILE}CMD ["/app"]` })),
          signal,
        );
        await Promise.race([
          building,
          until(() => /responded with 500.* Retrying the push/.test(own.output.join()), "a retry"),
        ]);
        registry.setFull("team/shop", false);
        const { image } = await building;
        assert.match(image, new RegExp(`^${registry.host}/team/shop@sha256:`));
        assert.equal(
          (await own.images.adopt({ image: `${registry.host}/team/shop:one` }, "two", signal)).image,
          image,
        );
        assert.equal((await own.images.pullOf(image)).credentials.password, "hunter2");

        const above = await own.put({ Dockerfile: `FROM ${image}\nRUN echo above the base` });
        await own.builder.build(buildRequest(above, { deployment: "three" }), signal);
        assert.ok(own.output.includes("above the base"));

        await assert.rejects(own.images.adopt({ image: `${registry.host}/team/shop:none` }, "four", signal), {
          code: "image_not_found",
        });
        writeFileSync(
          registry.authFile,
          JSON.stringify({ auths: { [registry.host]: { auth: btoa("ada:expired") } } }),
        );
        await assert.rejects(own.images.adopt({ image }, "five", signal), {
          code: "registry_denied",
          message: /using the login in/,
        });
      },
    );
  }

  it("rejects a Dockerfile that names an image outside the scope of its token", async () => {
    const requests = new Set();
    await using registry = createServer(({ method, url }, response) => {
      requests.add(`${method} ${url}`);
      response.writeHead(404).end();
    });
    await once(registry.listen(0, "127.0.0.1"), "listening");
    const path = `127.0.0.1:${registry.address().port}/acme`;
    const own = await open({}, { registry: path });
    own.images.servedAt("slipway.example");
    for (const Dockerfile of [
      `FROM ${path}/vault`,
      `ARG NAME\nFROM ${path}/\${NAME:-vault}:1`,
      `FROM scratch\nCOPY --from=${path}/vault / /`,
    ]) {
      const request = buildRequest(await own.put({ Dockerfile }), { scope: ["shop"] });
      await assert.rejects(own.builder.build(request, signal), { code: "image_denied" });
    }
    assert.deepEqual([...requests], ["POST /v2/acme/shop/blobs/uploads/"]);
  });

  it("retries an unavailable base image registry, but not a missing image", async () => {
    let status = 503;
    await using registry = createServer((request, response) =>
      response.writeHead(request.url === "/v2/" && status === 404 ? 200 : status).end(),
    );
    await once(registry.listen(0, "127.0.0.1"), "listening");
    const files = { Dockerfile: `FROM 127.0.0.1:${registry.address().port}/base:1` };
    const [withoutRetries, own] = [await open({ registryMs: 0 }), await open()];
    await assert.rejects(
      withoutRetries.builder.build(buildRequest(await withoutRetries.put(files)), signal),
      {
        code: "registry_unavailable",
        message: /base image: .* 503/,
      },
    );
    const failed = assert.rejects(own.builder.build(buildRequest(await own.put(files)), signal), {
      code: "build_command_failed",
    });
    await until(() => /Retrying the build/.test(own.output.join()), "a retry");
    status = 404;
    await failed;
  });

  it(
    "fails with an error code when the registry stays unavailable",
    { skip: registryMissing() },
    async () => {
      await using registry = await startRegistry();
      await registry.kill();
      const own = await open({ registryMs: 0 }, { registry: registry.host });
      const building = own.builder.build(
        buildRequest(await own.put({ Dockerfile: `${BASE_DOCKERFILE}CMD ["/app"]` })),
        signal,
      );
      await assert.rejects(building, { code: "registry_unavailable", message: /ECONNREFUSED/ });
    },
  );
});
