import { test } from "node:test";

import { play } from "../demos.ts";
import { month } from "./month.ts";

test("21 month", (t) => play(month({ seed: 1, judgesWaits: false }), (line) => t.diagnostic(line)));
