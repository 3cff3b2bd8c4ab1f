// Every program of the month begins here. It says which version it is, and notes in the month's diary how long it takes itself.

import { appendFileSync, readFileSync } from "node:fs";

const { number, flaw, diary } = JSON.parse(readFileSync(new URL("version.json", import.meta.url), "utf8"));

export { flaw, number };
/** The first line of every answer. */
export const banner = `version ${number}\n`;

/** Notes that this process has spent the time since `from` on that. */
export function note(what, from = performance.timeOrigin) {
  const { pid, env } = process;
  const entry = { what, version: number, pid, files: env.DATA_DIR, from, to: Date.now() };
  appendFileSync(diary, `${JSON.stringify(entry)}\n`);
}

/** As most programs do, it finishes its work when it is asked to end. */
export function onStop(finish) {
  process.once("SIGTERM", async () => {
    const from = Date.now();
    await finish();
    note("stop", from);
    process.exit(0);
  });
}
