import type { Demo } from "../demo.ts";
import { Company, refuse, SETTINGS } from "./company.ts";
import { type Day, DAYS, moveIn } from "./days.ts";
import { overlaps } from "./diary.ts";
import { judgeWaits, tellWaits, waitsOf } from "./waits.ts";

export interface MonthOptions {
  /** Determines the order of the days, the application that each day affects, and the steps at which Slipway is killed. */
  readonly seed: number;
  /** Whether a long wait fails the demo. Tests share their machine and must not fail only because it is slow. */
  readonly judgesWaits: boolean;
}

/** Simulates a company's first month on Slipway in a few minutes. */
export function month({ seed, judgesWaits }: MonthOptions): Demo {
  return {
    number: 21,
    name: "month",
    promise:
      "Eight applications run for a simulated month. No request fails or waits long, and all command output is accurate.",
    settings: SETTINGS,
    play: async (stage) => {
      await using company = new Company(stage, seed);
      const days: Day[] = [];
      for (const day of DAYS) days.splice(company.draw(days.length + 1), 0, day);
      const beginnings: number[] = [];
      for (const day of [moveIn, ...days]) {
        const number = beginnings.push(Date.now());
        await day(company, (sentence) => stage.tell(`Day ${number}: ${sentence}`));
        await company.endDay();
        await stage.until("The live version's worker is running.", () =>
          company.processOf(company.production.orders, "worker"),
        );
      }
      await Promise.all([...company.open].map((site) => company.close(site)));
      tellOutcome(company);
      const dayOf = (at: number): number => beginnings.findLastIndex((from) => from <= at) + 1;
      const waits = [...company.crowds.keys()].flatMap((site) =>
        waitsOf(site, { diary: company.diaryOf(site), absences: company.absences, dayOf }),
      );
      for (const sentence of tellWaits(waits)) stage.tell(sentence);
      if (judgesWaits) stage.tell(`✓ ${judgeWaits(waits)}`);
    },
  };
}

function tellOutcome(company: Company): void {
  const { stage, crowds } = company;
  const sites = [...crowds.keys()];
  const withFiles = sites.filter(({ keepsFiles }) => keepsFiles);
  for (const site of sites) company.checkCalls(site);
  for (const site of withFiles)
    refuse(`Versions of ${site.title} ran at the same time`, overlaps(company.diaryOf(site)));
  const calls = sites.flatMap((site) => site.calls);
  const downloads = calls.filter(({ what }) => what.startsWith("GET /download")).length;
  const closed = [...crowds.values()].reduce((sum, crowd) => sum + crowd.closed.all, 0);
  const items = withFiles.flatMap((site) => site.items).length;
  stage.tell(`✓ None of the ${calls.length} requests failed, and ${downloads} downloads completed intact.`);
  stage.tell(
    "✓ Every response came from the version that push, deploy, rollback, promote and status reported as live.",
  );
  stage.tell(`✓ Streams and WebSockets were closed ${closed} times and reconnected to the live version.`);
  stage.tell(`✓ All ${items} acknowledged rows, uploads and orders are stored exactly once.`);
  stage.tell("✓ No application with persistent files ran two versions concurrently.");
}
