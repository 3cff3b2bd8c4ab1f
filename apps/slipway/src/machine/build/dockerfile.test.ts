import assert from "node:assert/strict";
import { it } from "node:test";

import { basesOf, wishesOf } from "./dockerfile.ts";

const DOCKERFILE = `ARG BASE="r.example/go:1"
ARG OTHER
FROM --platform=linux/amd64 \${BASE} AS build
# ARG IN_A_COMMENT
arg ONE=1 \\
  TWO="a THREE"
RUN --mount=type=cache,id=go,target=/go --mount=id=TOKEN,type=secret \\
    --mount=type=secret,target=/etc/NPMRC go build
FROM scratch
COPY --from=$OTHER/certificates / /
`;

it("finds what a Dockerfile asks for", () => {
  const { args, secrets } = wishesOf(DOCKERFILE);
  assert.deepEqual([...args], ["BASE", "OTHER", "ONE", "TWO"]);
  assert.deepEqual([...secrets], ["TOKEN", "NPMRC"]);
  assert.deepEqual(basesOf(DOCKERFILE, { OTHER: "o.example" }), ["r.example/go:1", "o.example/certificates"]);
});
