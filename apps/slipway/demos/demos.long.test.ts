import { test } from "node:test";

import { DEMOS, runDemo } from "./demos.ts";
import { soak } from "./soak.ts";

for (const demo of [...DEMOS, soak(0)])
  test(`${demo.number} ${demo.name}`, (t) => runDemo(demo, (line) => t.diagnostic(line)));
