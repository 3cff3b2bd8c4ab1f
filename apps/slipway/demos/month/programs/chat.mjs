// A server that writes only what it can lose.

import { writeFileSync } from "node:fs";

import { serve } from "./serve.mjs";

writeFileSync("last-start.txt", new Date().toISOString());
serve();
