/** The one setting that controls how many seeds and rounds the long tests run (CONTRIBUTING.md#depth). */

import { OptionError } from "./command-line.ts";

/** `sample` runs few seeds and rounds, all with fixed inputs. `full` may also use fresh seeds and the newest versions. */
export type Depth = "sample" | "full";

export function testDepth(): Depth {
  const depth = process.env["HOLDFAST_TEST_DEPTH"] ?? "full";
  if (depth === "sample" || depth === "full") return depth;
  throw new OptionError(`HOLDFAST_TEST_DEPTH is "${depth}". Set it to "sample" or "full".`);
}

export function byDepth<Value>(values: Readonly<Record<Depth, Value>>): Value {
  return values[testDepth()];
}
