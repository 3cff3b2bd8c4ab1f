/** Follows docs/guides/frameworks/nextjs.md in a real Next.js project, with the packed package. */
import assert from "node:assert/strict";
import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { test } from "node:test";

import { Child, freePort, packedTarball, runProgram, TemporaryDirectory, until } from "@holdfast/testkit";

import { ROOT } from "../source-files.ts";

const PACKAGES = [
  "@types/node@26.6.13",
  "@types/react@19.3.4",
  "next@16.5.2",
  "react@19.3.1",
  "react-dom@19.3.1",
  "typescript@5.9.3",
  "zod@4.7.4",
];
const GUIDE = readFileSync(join(ROOT, "docs/guides/frameworks/nextjs.md"), "utf8");
/** The code blocks that start with a file name. A later block replaces an earlier one, so `basePath` is in use. */
const FILES = Object.fromEntries(
  Array.from(GUIDE.matchAll(/^```ts.*\n\/\/ (\S+)\n([^]*?)^```/gm), ([, path = "", text = ""]) => [
    path,
    text,
  ]),
);
const WORKFLOW = FILES["lib/signup.ts"] ?? assert.fail();

async function post(url: string, body: unknown): Promise<void> {
  const response = await fetch(url, {
    method: "POST",
    headers: { "content-type": "application/json" },
    body: JSON.stringify(body),
  });
  assert.ok(response.ok, await response.text());
}

test("a route starts a workflow, which is edited while it waits and completes on the new code", async () => {
  using directory = new TemporaryDirectory();
  for (const [name, content] of Object.entries({
    ...FILES,
    "package.json": { private: true },
    "tsconfig.json": {
      compilerOptions: { moduleResolution: "bundler", module: "esnext", paths: { "@/*": ["./*"] } },
    },
  })) {
    mkdirSync(dirname(directory.file(name)), { recursive: true });
    writeFileSync(directory.file(name), typeof content === "string" ? content : JSON.stringify(content));
  }
  const options = {
    directory: directory.path,
    environment: {
      PATH: `${dirname(process.execPath)}:${process.env["PATH"]}`,
      NEXT_TELEMETRY_DISABLED: "1",
    },
  };
  await runProgram(
    "npm",
    ["install", "--no-audit", "--no-fund", "--ignore-scripts", await packedTarball(), ...PACKAGES],
    options,
  );
  const start = (program: string, ...args: string[]): Child =>
    new Child({ ...options, command: directory.file(`node_modules/.bin/${program}`), args });
  const port = String(await freePort());
  const base = `http://127.0.0.1:${port}/shop`;

  await using dev = start(
    "holdfast",
    "dev",
    `${base}/api/holdfast`,
    "--ingress-port",
    "0",
    "--admin-port",
    "0",
  );
  const [, ingressUrl, key] = await dev.says(/ingress +(\S+)[^]*key +(\S+)[^]*Waiting for/);
  writeFileSync(directory.file(".env.local"), `HOLDFAST_URL=${ingressUrl}\nHOLDFAST_PUBLIC_KEY=${key}\n`);
  await using next = start("next", "dev", "--hostname", "127.0.0.1", "--port", port);
  const printed = (text: string) => dev.line(text, (line) => line.includes(text) || undefined);
  const save = (text: string): void => writeFileSync(directory.file("lib/signup.ts"), text);
  await printed("Your services are ready");
  await post(`${base}/api/signup/`, { user: "ada", email: "ada@example.com" });
  await next.says(/Please confirm ada@example\.com/);

  save(`${WORKFLOW}\nconst = ;`);
  await printed("status 500");
  await post(`${ingressUrl}/restate/promises/signup/ada/confirmed/resolve`, true);
  save(WORKFLOW.replace("Welcome", "Hello"));
  await printed("Reloaded");
  const result = await fetch(`${ingressUrl}/restate/workflow/signup/ada/attach`);
  assert.equal(await result.json(), "Hello, ada@example.com!");
  assert.equal(next.output.match(/Please confirm ada/g)?.length, 1);
  assert.doesNotMatch(next.output + dev.output, /outside (of )?a step|\bwarn\b|unavailable code|paused/);

  save(WORKFLOW.replace('"signup"', '"invite"').replace("  await ", "  console.log(Date.now());\n  await "));
  await until(() => /Reloaded in \d+ ms: invite/.test(dev.output));
  await post(`${base}/api/signup/`, { user: "bob", email: "bob@example.com" });
  await next.says(/Date\.now.*outside (of )?a step/);
  assert.match(/.*Date\.now.*/.exec(next.output)?.[0] ?? "", /lib\/signup\.ts:\d+/);
});
