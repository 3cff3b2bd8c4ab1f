import assert from "node:assert/strict";
import { mkdirSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { it } from "node:test";

import { TemporaryDirectory } from "@holdfast/testkit";

import { findCommittedUrls, findEmbeddedLinks } from "./link-use.ts";

function createTree(files: Readonly<Record<string, string>>): string {
  const { path: root } = new TemporaryDirectory();
  for (const [path, text] of Object.entries(files)) {
    mkdirSync(dirname(join(root, path)), { recursive: true });
    writeFileSync(join(root, path), text);
  }
  return root;
}

it("finds the URLs that committed files set, except in examples and development files", () => {
  const root = createTree({
    ".env": "WEB_URL=a\nOTHER=b",
    "api/.env.production": "export MAIL_URL=c",
    "api/.env.example": "A_URL=",
    "api/.env.development": "B_URL=d",
  });
  assert.deepEqual(findCommittedUrls(root, "api"), { WEB_URL: ".env", MAIL_URL: "api/.env.production" });
});

it("searches every file of a large tree, and does not join the contents of two files", async () => {
  const ports = Array.from({ length: 50 }, (_, index) => 12_000 + index);
  const root = createTree({
    ...Object.fromEntries(ports.map((port) => [`node_modules/${port % 3}/${port}.js`, `127.0.0.1:${port}`])),
    ...Object.fromEntries(ports.map((port) => [`parts/${port}.js`, "13000 127.0.0.1:"])),
  });
  const variables = Object.fromEntries(
    [...ports, 13_000].map((port) => [`P${port}_URL`, `http://127.0.0.1:${port}`]),
  );
  const links = Object.keys(variables);
  assert.deepEqual(await findEmbeddedLinks(root, { variables, links }, () => false), links.slice(0, -1));
});

it("finds the links whose values are in the artifact, also across chunks", async () => {
  const root = createTree({
    "server.js": "process.env.A_URL",
    "dist/app.js": `${" ".repeat(65_530)}127.0.0.1:12002"`,
    "cache/entry": "http://127.0.0.1:12003",
  });
  const variables = {
    A_URL: "http://127.0.0.1:12001",
    B_URL: "http://127.0.0.1:12002",
    C_URL: "http://127.0.0.1:12003",
  };
  const request = { variables, links: Object.keys(variables) };
  assert.deepEqual(await findEmbeddedLinks(root, request, (path) => path === "cache"), ["B_URL"]);
});
