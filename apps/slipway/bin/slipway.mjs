#!/usr/bin/env node
// The `slipway` command for a checkout of this repository. Equivalent to `npm start --`, run on the Node version that the
// repository pins.

// npm sets `INIT_CWD` to the user's working directory. When run without npm, use the current directory.
if (process.env.npm_command !== "exec") process.env.INIT_CWD = process.cwd();
process.env.SLIPWAY_CALLED_AS = process.env.npm_command === "exec" ? "npx slipway" : "slipway";
process.argv.splice(2, 0, "start");
await import(new URL("../../../tools/bootstrap.mjs", import.meta.url).href);
