import type { Demo } from "./demo.ts";

const PROJECTS = 12;
const AFTER = "5s";
/** Slipway repairs a deletion that is overdue by more than this. Only an earlier deletion proves that the schedule survived. */
const LATE_MS = 60_000;

export const manyWaiting: Demo = {
  number: 5,
  name: "many-waiting",
  promise: "Scheduled work runs on time, even if Slipway restarts in the meantime.",
  play: async (stage) => {
    const names = Array.from({ length: PROJECTS }, (_, index) => `shop-${index}`);
    await Promise.all(names.map((name) => stage.deploy(name, { version: "one" })));
    const planned = await Promise.all(
      names.map((name) => stage.client.deleteProject(name, { after: AFTER })),
    );
    const times = planned.map(({ dueAt }) => dueAt);
    stage.tell(
      `${PROJECTS} projects are scheduled for deletion in ${AFTER}. Slipway is killed and restarted.`,
    );
    await stage.kill();
    await stage.start();
    const { length: left } = await stage.client.projects();
    stage.see("Nothing was deleted too early.", left >= times.filter((time) => time > Date.now()).length);
    await stage.awaitThat(
      "All projects are deleted.",
      async () => (await stage.client.projects()).length === 0,
    );
    const lateMs = Date.now() - Math.max(...times);
    stage.tell(`The last project was deleted ${lateMs} ms after its scheduled time.`);
    stage.see("No scheduled deletion was lost.", lateMs >= 0 && lateMs < LATE_MS);
  },
};
