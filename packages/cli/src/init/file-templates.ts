/** The contents of the files that `init` writes. The code passes the recommended rules of typescript-eslint. */
import type { ScaffoldPlan } from "./scaffold-plan.ts";

/** The .gitignore entries: installed packages, and the default data directories of `holdfast dev` and `holdfast serve`. */
export const GITIGNORE_ENTRIES = ["node_modules/", ".holdfast/", "holdfast-data/"] as const;

export function servicesTemplate(sample: ScaffoldPlan): string {
  const type = sample.isTypeScript ? ": string" : "";
  const doc = (name: string): string => (sample.isTypeScript ? "" : `/** @param {string} ${name} */\n`);
  return `${importLine(sample, "workflow", "holdfast/v1")}
// Runs once per key, for example "shop-42". After a crash, the workflow resumes
// after its last completed step.
${sample.usesRequire ? "exports." : "export const "}deploy = workflow("deploy", async (ctx) => {
  const image = await ctx.run("build", () => build(ctx.key));
  await ctx.sleep("20s"); // Kill the process during this sleep, then restart.
  await ctx.run("switch traffic", () => switchTraffic(image));
  return \`\${image} is live\`;
});

// Your own code: call any API or database here. The functions can be async.

${doc("release")}function build(release${type}) {
  console.log(\`building \${release}\`);
  return \`image-of-\${release}\`;
}

${doc("image")}function switchTraffic(image${type}) {
  console.log(\`switching traffic to \${image}\`);
}
`;
}

export function testTemplate(sample: ScaffoldPlan): string {
  const { framework, specifier } = sample.test;
  const assertion =
    framework === "node:test"
      ? 'assert.equal(await release.attach(), "image-of-shop-42 is live");'
      : 'expect(await release.attach()).toBe("image-of-shop-42 is live");';
  const header =
    sample.test.skipsTypeCheck === true ? "// @ts-nocheck Node runs this file without the compiler.\n" : "";
  return `${header}${testImports(sample)}
${importLine(sample, "deploy", specifier)}
${framework === "node:test" && sample.test.path.endsWith("ts") ? "void " : ""}test("a release goes live", async () => {
  const engine = await createTestEngine({
    services: [deploy],
    replay: "always", // Replays after every operation, as after a crash.
    whenPaused: "fail", // Fails the test instead of waiting for an operator.
  });
  try {
    const release = await engine.send(deploy, "shop-42");
    await engine.advance("20s"); // Advances the engine's clock without waiting.

    ${assertion}
  } finally {
    await engine.close();
  }
});
`;
}

/** The test selects the Node environment, because the project's default may be a simulated browser. */
function testImports(sample: ScaffoldPlan): string {
  const { framework } = sample.test;
  const engine = importLine(sample, "createTestEngine", "holdfast/testing");
  if (framework === "node:test")
    return `import assert from "node:assert/strict";\nimport { test } from "node:test";\n\n${engine}`;
  const runner = framework === undefined ? "" : importLine(sample, "expect, test", framework);
  if (framework === "vitest") return `// @vitest-environment node\n${engine}${runner}`;
  return `${framework === "bun:test" ? "" : "/** @jest-environment node */\n"}${runner}${engine}`;
}

function importLine({ usesRequire }: ScaffoldPlan, names: string, specifier: string): string {
  return usesRequire
    ? `const { ${names} } = require("${specifier}");\n`
    : `import { ${names} } from "${specifier}";\n`;
}

export const TSCONFIG_TEMPLATE = `{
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
