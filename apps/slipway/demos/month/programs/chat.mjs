// A server that writes only disposable files.

import { writeFileSync } from "node:fs";

import { serve } from "./serve.mjs";

writeFileSync("last-start.txt", new Date().toISOString());
serve();
