import { test } from "node:test";

import { DEMOS, play } from "./demos.ts";
import { soak } from "./soak.ts";

for (const demo of [...DEMOS, soak(0)])
  test(`${demo.number} ${demo.name}`, (t) => play(demo, (line) => t.diagnostic(line)));
