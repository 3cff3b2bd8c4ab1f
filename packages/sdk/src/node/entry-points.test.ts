import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";

import { endpointManifest } from "../endpoint/manifest.ts";
import * as portable from "../index.ts";
import * as node from "./index.ts";

test("the Node entry point exports everything in the portable one, plus the Node-only functions", () => {
  assert.deepEqual(
    Object.keys(node).toSorted(),
    [...Object.keys(portable), "serve", "aesGcmCodec", "toNodeHandler"].toSorted(),
  );
  const exported = (file: string): readonly string[] =>
    readFileSync(new URL(file, import.meta.url), "utf8")
      .match(/(?<=\btype )\w+|(?<=export type \{)[^}]*/g)
      ?.flatMap((names) => names.split(/[\s,]+/).filter((name) => name !== ""))
      ?.toSorted() ?? [];
  assert.deepEqual(exported("./index.ts"), exported("../index.ts"));
  // The portable entry point only declares these functions, so its types must match the implementations.
  const declared: Pick<typeof portable, "serve" | "aesGcmCodec" | "toNodeHandler"> = node;
  const real: Pick<typeof node, "serve" | "aesGcmCodec" | "toNodeHandler"> = declared;
  assert.equal(typeof real.serve, "function");
});

test("the SDK name in the manifest contains the package version", () => {
  const manifest = JSON.parse(readFileSync(new URL("../../../../package.json", import.meta.url), "utf8")) as {
    version: string;
  };
  assert.equal(endpointManifest([], ["native"]).sdk, `holdfast-sdk-typescript/${manifest.version}`);
});
