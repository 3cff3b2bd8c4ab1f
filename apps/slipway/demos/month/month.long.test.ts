import { test } from "node:test";

import { runDemo } from "../demos.ts";
import { month } from "./month.ts";

test("21 month", (t) => runDemo(month({ seed: 1, checksWaits: false }), (line) => t.diagnostic(line)));
