// Adds the current public names and golden data to the released ones, and removes nothing. Run it for each release. It needs Go.
//
//   node_modules/.bin/node tools/compatibility/record-release.ts

import { goExports } from "./names/go-exports.ts";
import { PUBLIC_NAMES } from "./public-names.ts";
import { addReleasedNames } from "./released-names.ts";

const current = new Map([["go-exports", goExports()]]);
for (const [kind, listNames] of Object.entries(PUBLIC_NAMES)) current.set(kind, await listNames());
for (const [kind, names] of current) console.log(`${kind}: ${addReleasedNames(kind, names)} added`);
