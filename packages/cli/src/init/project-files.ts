/**
 * The files of a new project: a workflow, its test, and the configuration that an editor needs for completion and type
 * checking.
 */

/** Returns the source files by path. `extension` is "ts", or "mts" in a package whose .ts files are CommonJS. */
export function sourceFiles(extension: string): Readonly<Record<string, string>> {
  return {
    [`src/services.${extension}`]: SERVICES,
    [`src/services.test.${extension}`]: TEST.replace("EXTENSION", extension),
    "tsconfig.json": TSCONFIG,
  };
}

/** The .gitignore entries: installed packages, and the default data directories of `holdfast dev` and `holdfast serve`. */
export const IGNORED = ["node_modules/", ".holdfast/", "holdfast-data/"] as const;

const SERVICES = `import { workflow } from "holdfast";

/** Runs once per key, for example "shop-42". After a crash, the workflow resumes after its last completed step. */
export const deploy = workflow("deploy", async (ctx) => {
  const image = await ctx.run("build", () => build(ctx.key));
  await ctx.sleep("20s"); // Try kill -9 during this sleep, then restart.
  await ctx.run("switch traffic", () => switchTraffic(image));
  return \`\${image} is live\`;
});

// Your own code: call any API or database here.

async function build(release: string) {
  console.log(\`building \${release}\`);
  return \`image-of-\${release}\`;
}

async function switchTraffic(image: string) {
  console.log(\`switching traffic to \${image}\`);
}
`;

const TEST = `import assert from "node:assert/strict";
import { test } from "node:test";

import { createTestEngine } from "holdfast/testing";

import { deploy } from "./services.EXTENSION";

test("a release goes live", async (t) => {
  const engine = await createTestEngine({ services: [deploy] });
  t.after(() => engine.close());

  const release = await engine.send(deploy, "shop-42");
  await engine.advance("20s"); // Advances the engine's clock without waiting.

  assert.equal(await release.attach(), "image-of-shop-42 is live");
});
`;

const TSCONFIG = `{
  "compilerOptions": {
    "target": "es2024",
    "module": "nodenext",
    "types": ["node"],
    "strict": true,
    "noEmit": true,
    "allowImportingTsExtensions": true,
    "erasableSyntaxOnly": true,
    "verbatimModuleSyntax": true
  },
  "include": ["src"]
}
`;
