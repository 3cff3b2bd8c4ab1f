import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { it } from "node:test";

const read = (path: string) => readFileSync(new URL(path, import.meta.url), "utf8");

it("the code in docs/guides/restate-go-sdk.md matches the example", () => {
  const [program, test, ...others] = [
    ...read("../../docs/guides/restate-go-sdk.md").matchAll(/^```go\n([^]*?)^```/gm),
  ];
  assert.equal(program[1], read("../go/main.go"));
  assert.equal(test[1], read("../go/main_test.go"));
  assert.deepEqual(others, []);
});
