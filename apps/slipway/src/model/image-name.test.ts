import assert from "node:assert/strict";
import { it } from "node:test";

import {
  formatImageName,
  isImageRepositoryPrefix,
  parseImageName,
  parseStoredImageName,
} from "./image-name.ts";

const DIGEST = `sha256:${"ab".repeat(32)}`;

it("expands short names as Docker does", () => {
  for (const [input, spelled] of [
    ["nginx", "docker.io/library/nginx:latest"],
    ["nginx:1.27", "docker.io/library/nginx:1.27"],
    ["team/api", "docker.io/team/api:latest"],
    ["docker.io/nginx", "docker.io/library/nginx:latest"],
    ["index.docker.io/team/api:2", "docker.io/team/api:2"],
    ["localhost:5000", "docker.io/library/localhost:5000"],
    ["localhost/api", "localhost/api:latest"],
    ["Registry.example:5000/a/b__c/d-e:V1.0", "registry.example:5000/a/b__c/d-e:V1.0"],
    ["[::1]:5000/api", "[::1]:5000/api:latest"],
    [`api@${DIGEST}`, `docker.io/library/api@${DIGEST}`],
    [`registry.example/api:1@${DIGEST}`, `registry.example/api@${DIGEST}`],
  ]) {
    assert.equal(formatImageName(parseImageName(input)), spelled);
    assert.equal(formatImageName(parseStoredImageName(spelled)), spelled);
  }
});

it("distinguishes names in Slipway's own registry from short names", () => {
  assert.deepEqual(parseStoredImageName(`shop@${DIGEST}`), {
    registry: undefined,
    repository: "shop",
    reference: DIGEST,
  });
  assert.equal(parseStoredImageName("shop:next").reference, "next");
});

it("rejects an invalid name without quoting it", () => {
  for (const input of [
    "",
    "Api",
    "a//b",
    "a/../b",
    "api:",
    "api@sha256:abc",
    "a b",
    "https://r.example/a",
    "ada:hunter2@r.example/a",
    "r.example:99999/a",
  ]) {
    assert.throws(
      () => parseImageName(input),
      (error) => error.code === "image_invalid" && !error.message.includes("hunter2"),
      input,
    );
  }
  assert.deepEqual(
    ["r.example", "localhost:5000/a/b", "team", "r.example/A", "a:b@r.example"].map(isImageRepositoryPrefix),
    [true, true, false, false, false],
  );
});
