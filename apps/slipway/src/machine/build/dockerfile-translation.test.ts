import assert from "node:assert/strict";
import { it } from "node:test";

import { describeBuildah } from "./buildah-version.ts";
import { printInstruction } from "./dockerfile-syntax.ts";
import { translateDockerfile } from "./dockerfile-translation.ts";

function translate(text: string, minor = 43, variables: Record<string, string> = {}) {
  const version = { text: `1.${minor}.0`, minor };
  return translateDockerfile({
    name: "Dockerfile",
    text,
    version,
    isChroot: true,
    variables,
    plain: ["OTHER", "TWO"],
  });
}

it("finds the images, arguments and secrets that a Dockerfile uses", () => {
  const text = `ARG HOST="r.example"
ARG BASE=\${HOST}/go:1 OTHER
FROM unused.example/a
FROM --platform=linux/amd64 \${BASE} AS build
# ARG IN_A_COMMENT
arg ONE=1 \\
  # a comment
  TWO="a THREE"
RUN --mount=id=TOKEN,type=secret --mount=type=bind,from=m.example/b,target=/b \\
    --mount=type=secret,target=/etc/NPMRC cat <<-"END"
FROM heredoc.example/c
\tEND
FROM scratch
COPY --from=$OTHER/certificates / /
COPY --from=1 / /`;
  const variables = { OTHER: "o.example", TWO: "2", ONE: "1", THREE: "3", TOKEN: "t", NPMRC: "n" };
  const { args, secrets, images, warnings } = translate(text, 43, variables);
  assert.deepEqual([...args.keys(), ...secrets.keys()], ["OTHER", "TWO", "TOKEN", "NPMRC"]);
  assert.deepEqual([...images], ["r.example/go:1", "m.example/b", "o.example/certificates"]);
  assert.match(warnings.join(), /^ARG ONE gets no value[^,]*, because/);
});

it("passes other instructions through unchanged", () => {
  const lines = [
    "FROM a",
    `RUN echo $((1 << 2)) "<<X" it's --link`,
    `COPY --chown="a b" ["c d", "e"]`,
    "ENV A b  c",
  ];
  assert.deepEqual(translate(lines.join("\n")).instructions.map(printInstruction), lines);
});

it("lists every instruction that cannot be built", () => {
  const rejected = [
    "FOO",
    "RUN --security=insecure a",
    "RUN --device=a b",
    "ADD --unpack=true a b",
    "ADD --keep-git-dir=true a b",
    "COPY --chmod=u+x a b",
    "RUN --mount=type=secret,id=A,required a",
    "RUN --mount=target=. a",
    "RUN <<END",
  ];
  assert.throws(
    () => translate(["FROM a", ...rejected].join("\n"), 28),
    ({ message }: Error) => rejected.every((_, index) => message.includes(`line ${index + 2}:`)),
  );
  assert.doesNotThrow(() => translate(`FROM a\n${rejected[1]}\nFROM b`, 28));
  assert.match(describeBuildah({ text: "1.28.2", minor: 28 }), /heredocs \(1\.33\)/);
});

it("warns about what differs from Docker", () => {
  for (const [text, warning] of [
    ["# syntax=example/frontend\nFROM a", /frontend/],
    ["# check=error=true\nFROM a", /checks do not run/],
    ["FROM a\nRUN --network=none a", /can reach the network/],
    ["FROM a\nRUN --mount=type=secret,id=A a", /not mounted/],
    ["FROM a\nRUN --mount=type=cache,from=b,target=/c a", /does not keep/],
    ["FROM a\nRUN --mount=target=/c,rw a", /see the writes/],
    ["FROM a\nVOLUME /v\nRUN a", /discards/],
  ] as const)
    assert.match(translate(text, 28).warnings.join(), warning);
  assert.deepEqual(translate("# syntax=docker/dockerfile:1.7-labs\nFROM a").warnings, []);
});
