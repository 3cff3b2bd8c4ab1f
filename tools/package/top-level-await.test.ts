import assert from "node:assert/strict";
import { describe, it } from "node:test";

import { wrapTopLevelAwait } from "./top-level-await.ts";

const wrap = (source: string): string => wrapTopLevelAwait("main.ts", source);

describe("wrapTopLevelAwait", () => {
  it("wraps the code after the imports in a function and preserves line numbers", () => {
    const source = 'import a from "./a.ts";\nimport type { B } from "./b.ts";\n\nawait a();\nconst b: B = 1;';
    assert.equal(
      wrap(source),
      'import a from "./a.ts";\nimport type { B } from "./b.ts"; void (async () => {\n\nawait a();\nconst b: B = 1;\n})();\n',
    );
  });

  it("does not let a trailing comment hide the closing brace", () => {
    assert.match(wrap("await 1; // done"), /\/\/ done\n\}\)\(\);\n$/);
  });

  it("rejects programs whose meaning it would change", () => {
    assert.throws(() => wrap("export const a = 1;"), /Cannot wrap main\.ts: it has exports/);
    assert.throws(() => wrap('a();\nimport a from "./a.ts";'), /an import follows a statement/);
  });
});
