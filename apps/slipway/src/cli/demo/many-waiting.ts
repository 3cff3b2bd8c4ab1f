import type { Demo } from "./demo.ts";
import type { Stage } from "./stage.ts";

const PROJECTS = 12;
/** How much longer than a crash and a start the time until the deletion is. */
const AWAY_SHARE = 3;
const LATE_MS = 2_000;

export const manyWaiting: Demo = {
  number: 5,
  name: "many-waiting",
  promise: "What was planned happens at its time, also if Slipway was away in between.",
  play: async (stage) => {
    const names = Array.from({ length: PROJECTS }, (_, index) => `shop-${index}`);
    await Promise.all(names.map((name) => stage.deploy(name, { version: "one" })));
    const awayMs = await crash(stage);
    const after = `${Math.ceil((LATE_MS + AWAY_SHARE * awayMs) / 1_000)}s`;
    const planned = await Promise.all(names.map((name) => stage.client.deleteProject(name, { after })));
    stage.tell(`${PROJECTS} projects are to be deleted in ${after}. Slipway is killed, and started again.`);
    await crash(stage);
    stage.see("Nothing was deleted too early.", (await stage.client.projects()).length, PROJECTS);
    await stage.awaitThat("All are deleted.", async () => (await stage.client.projects()).length === 0);
    const last = Math.max(...planned.map(({ dueAt }) => dueAt));
    const lateMs = Date.now() - last;
    stage.tell(`The last one was gone ${lateMs} ms after its time.`);
    stage.see("None was late.", lateMs < LATE_MS + awayMs);
  },
};

/** Returns how long it took, ms. On a busy machine, everything takes longer. */
async function crash(stage: Stage): Promise<number> {
  const begun = performance.now();
  await stage.kill();
  await stage.start();
  return performance.now() - begun;
}
