import assert from "node:assert/strict";
import { once } from "node:events";
import { writeFileSync } from "node:fs";
import { createServer } from "node:http";
import { describe, it, type TestContext } from "node:test";

import { MockAws, TemporaryDirectory } from "@holdfast/testkit";

import { buildSecretFiles } from "../build-jobs/job-input.ts";
import { LocalImageBuilder } from "../builders/dockerfile/local-image-builder.ts";
import { parseImageName } from "../model/image-name.ts";
import { openImages } from "../testing/image-harness.ts";
import { findEcrApi } from "./ecr-logins.ts";
import { RemoteRepository } from "./remote-repository.ts";

const HOUR = 3_600_000;
/** No test connects to this host. */
const HOST = "111122223333.dkr.ecr.eu-west-1.amazonaws.com";
const DUAL_STACK = "111122223333.dkr-ecr.eu-west-1.on.aws";
const IMAGE = `${HOST}/acme/shop:1`;

async function setUp(t: TestContext, identity = "webIdentityEnv") {
  const aws = await MockAws.start();
  const folder = new TemporaryDirectory();
  const ecr = { now: Date.now(), requests: [], failure: undefined };
  const server = createServer(({ headers }, response) => {
    const authorizationToken = btoa(`AWS:login-${ecr.requests.push(headers)}`);
    const [status = 200, type] = ecr.failure ?? [];
    const body = type
      ? { __type: type, message: headers["x-amz-security-token"] }
      : { authorizationData: [{ authorizationToken, expiresAt: (ecr.now + 12 * HOUR) / 1_000 }] };
    response.writeHead(status, { connection: "close" }).end(JSON.stringify(body));
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  t.after(() => Promise.all([aws[Symbol.asyncDispose](), server[Symbol.asyncDispose]()]));
  t.after(() => folder[Symbol.dispose]());
  const environment = {
    ...aws[identity],
    HOME: folder.path,
    PATH: folder.path,
    AWS_ENDPOINT_URL_ECR: `http://127.0.0.1:${server.address().port}`,
  };
  const registryAuth = folder.file("config.json");
  const { images } = await openImages({
    environment,
    registryAuth,
    registry: `${HOST}/acme`,
    now: () => ecr.now,
  });
  images.servedAt("slipway.invalid");
  const jobOptions = { settings: { timeout: 1 }, presignTree: async () => "url", images, environment };
  return {
    aws,
    ecr,
    images,
    store: (logins) => writeFileSync(registryAuth, JSON.stringify(logins)),
    password: async (image = IMAGE) => (await images.pullOf(image)).credentials?.password,
    jobSecret: () => buildSecretFiles(jobOptions, { request: {}, images: [], target: IMAGE }),
  };
}

/** Uploads a blob to an in-process registry that accepts the first login, and then responds with 404. */
function upload({ logins }, code: string): Promise<void> {
  const fetch = async (_url, { headers }) =>
    headers.authorization === `Basic ${btoa("AWS:login-1")}`
      ? Response.json({ errors: [{ code }] }, { status: 404 })
      : new Response(null, { status: 401, headers: { "www-authenticate": 'Basic realm="ecr"' } });
  const { signal } = new AbortController();
  return new RemoteRepository({ ...parseImageName(IMAGE), actions: "pull,push", logins, signal, fetch }).put(
    {},
    [],
  );
}

describe("the login to ECR", () => {
  it("applies only to ECR's own hosts", () => {
    for (const [host, endpoint] of [
      [`${HOST}:443`, "https://api.ecr.eu-west-1.amazonaws.com"],
      [DUAL_STACK, "https://ecr.eu-west-1.api.aws"],
      ["111122223333.dkr.ecr.cn-north-1.amazonaws.com.cn", "https://api.ecr.cn-north-1.amazonaws.com.cn"],
      [
        "111122223333.dkr.ecr-fips.us-gov-west-1.amazonaws.com",
        "https://ecr-fips.us-gov-west-1.amazonaws.com",
      ],
      ["111122223333.dkr.ecr.eusc-de-east-1.amazonaws.eu", "https://api.ecr.eusc-de-east-1.amazonaws.eu"],
      [
        "111122223333.dkr-ecr.cn-north-1.on.amazonwebservices.com.cn",
        "https://ecr.cn-north-1.api.amazonwebservices.com.cn",
      ],
      ["111122223333.dkr.ecr.eusc-de-east-1.amazonaws.eu.example"],
      ["111122223333.dkr-ecr.cn-north-1.on.amazonwebservices.com"],
      [`${HOST}.example`],
      ["111122223333.dkr.ecr.s3-us-west-2.amazonaws.com"],
      [`${HOST}:8443`],
      [`x.${HOST}`],
      ["111122223333.dkr.ecr.eu-west-1.s3.amazonaws.com"],
      ["public.ecr.aws"],
    ])
      assert.equal(findEcrApi(host)?.endpoint, endpoint);
  });

  for (const identity of ["webIdentityEnv", "containerEnv"])
    it(`is shared and renewed, with ${identity}`, async (t) => {
      const { aws, ecr, password, jobSecret } = await setUp(t, identity);
      assert.deepEqual(await Promise.all([password(), password()]), ["login-1", "login-1"]);
      const [[headers], [keys]] = [ecr.requests, aws.issued];
      assert.match(headers.authorization, new RegExp(`=${keys.accessKeyId}/\\d{8}/eu-west-1/ecr/`));
      assert.equal(headers["x-amz-security-token"], keys.sessionToken);
      ecr.now += 5 * HOUR;
      assert.equal(await password(), "login-1");
      ecr.now += 2 * HOUR;
      assert.deepEqual(JSON.parse((await jobSecret())["logins.json"]).auths, {
        [`${HOST}/acme/shop`]: { username: "AWS", password: "login-2" },
      });
      assert.equal(await password(), "login-2");
    });

  it("is kept during an outage until it expires", async (t) => {
    const { ecr, password } = await setUp(t);
    await password();
    ecr.failure = [400, "ThrottlingException"];
    ecr.now += 7 * HOUR;
    assert.deepEqual([await password(), await password(), ecr.requests.length], ["login-1", "login-1", 2]);
    ecr.now += 6 * HOUR;
    await assert.rejects(password(), { name: "RegistryUnavailableError" });
    ecr.failure = undefined;
    assert.equal(await password(), "login-4");
  });

  it("names a missing permission, and lets nodes pull with their own role", async (t) => {
    const { aws, ecr, images, password, jobSecret } = await setUp(t);
    ecr.failure = [400, "AccessDeniedException"];
    for (const work of [jobSecret, () => upload(images, "")])
      await assert.rejects(work, ({ code, message }) => {
        assert.match(message, /AccessDeniedException.*ecr:GetAuthorizationToken/);
        return code === "registry_denied" && !message.includes(aws.issued.at(-1).sessionToken);
      });
    assert.equal(await password(), undefined);
  });

  it("lets nodes pull if the endpoint is another S3 store", async (t) => {
    const { ecr, password } = await setUp(t);
    ecr.failure = [501, "NotImplemented"];
    assert.equal(await password(), undefined);
  });

  it("is not requested with a stored login, a helper, another registry or no credentials", async (t) => {
    const { ecr, password, store } = await setUp(t);
    store({ auths: { [HOST]: { auth: btoa("AWS:stored") } } });
    assert.equal(await password(), "stored");
    store({ credHelpers: { [HOST]: "absent" } });
    await assert.rejects(password(), /docker-credential-absent/);
    assert.equal(await password("registry.example/shop:1"), undefined);
    const anonymous = await setUp(t, "none");
    assert.equal(await anonymous.password(), undefined);
    assert.deepEqual([...ecr.requests, ...anonymous.ecr.requests], []);
  });

  it("gives a limited token only its own repositories", async (t) => {
    const { images, store } = await setUp(t);
    const use = (image, podImage?) => images.requireAccess(["shop"], parseImageName(image), podImage);
    const outside = `${HOST}/payroll`;
    await use(IMAGE);
    await images.requireAccess(undefined, parseImageName(outside));
    for (const image of [outside, `${HOST}:443/payroll`, `${HOST}/acme/blog`, `${DUAL_STACK}/acme/blog`])
      await assert.rejects(use(image), { code: "image_denied" });
    await assert.rejects(use(outside, IMAGE), { code: "image_denied" });
    await use(outside, "registry.example/shop:1");
    store({ auths: { [HOST]: { auth: btoa("AWS:stored") } } });
    await use(outside);
  });

  it("names a missing repository without a retry, but retries a lost upload", async (t) => {
    const { images } = await setUp(t);
    await assert.rejects(upload(images, "NAME_UNKNOWN"), {
      code: "registry_denied",
      message: /acme\/shop does not exist/,
    });
    await assert.rejects(upload(images, "BLOB_UPLOAD_UNKNOWN"), { name: "RegistryUnavailableError" });
  });
});

it("names a missing repository before the build, and leaves other failures to the push", async () => {
  const deleted = [];
  await using server = createServer(({ method, url }, response) => {
    if (method === "DELETE") deleted.push(url);
    const [status, code] = {
      missing: [404, "NAME_UNKNOWN"],
      proxy: [404, ""],
      down: [503, ""],
      denied: [403, "DENIED"],
    }[url.split("/")[2]] ?? [202];
    response.writeHead(status, { connection: "close", ...(status === 202 && { location: "/upload" }) });
    response.end(code && JSON.stringify({ errors: [{ code }] }));
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  const { images, root } = await openImages({ registry: `127.0.0.1:${server.address().port}` });
  const { signal } = new AbortController();
  const builder = new LocalImageBuilder({ images, owner: root, environment: {} });
  await assert.rejects(builder.build({ request: { projectName: "missing" }, root, signal }, "Dockerfile"), {
    code: "registry_denied",
    message: /missing does not exist/,
  });
  for (const project of ["shop", "proxy", "down", "denied"]) await images.requireRepository(project, signal);
  assert.deepEqual(deleted, ["/upload"]);
});
