// Processes the orders that the server has accepted.

import { mkdirSync, readdirSync, renameSync } from "node:fs";

import { note, onStop } from "./version.mjs";

const LOOK_MS = 200;

const data = process.env.DATA_DIR;
for (const folder of ["open", "done"]) mkdirSync(`${data}/${folder}`, { recursive: true });
const looks = setInterval(() => {
  for (const name of readdirSync(`${data}/open`)) renameSync(`${data}/open/${name}`, `${data}/done/${name}`);
}, LOOK_MS);
onStop(() => clearInterval(looks));
note("worker", Date.now());
