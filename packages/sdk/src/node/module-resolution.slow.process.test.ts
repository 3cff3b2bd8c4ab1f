/**
 * Bundlers read the types of the portable entry point, which must declare the Node-only exports without depending on Node's
 * types.
 */
import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { symlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { fileURLToPath } from "node:url";

import { needsLinks, TemporaryDirectory } from "@holdfast/testkit";

const ROOT = fileURLToPath(new URL("../../../../", import.meta.url));
const TIMEOUT_MS = 300_000;

const HANDLERS = `import { fetchHandler, service } from "@holdfast/sdk";
const mail = service("mail", { send: async (ctx, to: string) => ctx.run("send", () => to.length) });
export const handle = fetchHandler([mail]);
`;
const SERVED = `import { aesGcmCodec, serve, service, type ServedEndpoint } from "@holdfast/sdk";
const mail = service("mail", { send: async () => {} });
const codec = aesGcmCodec({ keys: { a: new Uint8Array(32) }, current: "a" });
export const endpoint: ServedEndpoint = await serve({ services: [mail], codec });
`;

const PROJECTS = [
  ["esnext", "bundler", ["node"], SERVED],
  // Browser and worker projects do not have Node's types.
  ["esnext", "bundler", [], HANDLERS],
] as const;

for (const [module, moduleResolution, types, program] of PROJECTS) {
  test(
    `"moduleResolution": "${moduleResolution}" with the types of ${types.join() || "the web"}`,
    { skip: needsLinks("junction") },
    () => {
      const folder = new TemporaryDirectory().path;
      symlinkSync(join(ROOT, "node_modules"), join(folder, "node_modules"), "junction");
      const compilerOptions = {
        strict: true,
        target: "es2024",
        lib: ["es2024", "esnext.disposable", "dom", "dom.iterable", "dom.asynciterable"],
        module,
        moduleResolution,
        types,
        allowImportingTsExtensions: true,
        skipLibCheck: true,
        noEmit: true,
      };
      writeFileSync(join(folder, "package.json"), `{"type":"module"}`);
      writeFileSync(join(folder, "program.ts"), program);
      writeFileSync(
        join(folder, "tsconfig.json"),
        JSON.stringify({ compilerOptions, files: ["program.ts"] }),
      );
      const compiler = join(ROOT, "node_modules/typescript/bin/tsc");
      const { status, stdout } = spawnSync(process.execPath, [compiler, "--pretty", "false", "-p", folder], {
        encoding: "utf8",
        timeout: TIMEOUT_MS,
      });
      assert.equal(status, 0, stdout);
    },
  );
}
