import assert from "node:assert/strict";
import { test } from "node:test";

import { ACCEPTS_RELEASE_HEADER } from "@holdfast/protocol";

import { fetchHandler, service } from "../index.ts";
import { endpointManifest } from "./manifest.ts";
import { manifestWithRelease } from "./release-name.ts";

const COMMIT = "4F2A9C1D00112233445566778899AABBCCDDEEFF";
const nameOf = (option: string | undefined, variables: Record<string, string>) =>
  manifestWithRelease(endpointManifest([], ["native"]), option, (name) => variables[name]).release;

test("the release name comes from the option, HOLDFAST_RELEASE or a Git commit, in that order", () => {
  assert.equal(nameOf("v1", { HOLDFAST_RELEASE: "v2" }), "v1");
  assert.equal(nameOf("", { HOLDFAST_RELEASE: "v2\r\n", GIT_COMMIT: COMMIT }), "v2");
  assert.equal(nameOf(undefined, { GIT_COMMIT: "unknown", GITHUB_SHA: COMMIT }), "4f2a9c1d0011");
  assert.equal(nameOf(undefined, { SOURCE_COMMIT: "0000000", RENDER_GIT_COMMIT: COMMIT }), "4f2a9c1d0011");
  assert.equal(nameOf(undefined, { HOLDFAST_RELEASE: "" }), undefined);
  for (const name of ["two words", "--force", "release-3", "dp_1", "x".repeat(101)])
    assert.throws(() => nameOf(name, {}), { name: "UsageError" }, name);
});

test("the name is sent only to a server that requests it, so an older server sees an unchanged manifest", async () => {
  const handle = fetchHandler([service("mail", { send: () => {} })], { release: "v1" });
  const discover = async (headers: Record<string, string>) =>
    (await (await handle(new Request("http://localhost/discover", { headers }))).json()).release;
  assert.deepEqual(
    [await discover({ [ACCEPTS_RELEASE_HEADER]: "1" }), await discover({})],
    ["v1", undefined],
  );
});
