/** Each video is encoded once and published once, while a release changes the steps. Many videos fail before their repair. */
import { type Context, handler, service } from "@holdfast/sdk/v1";

import { type Item, Provider } from "../../provider.ts";
import type { Scenario } from "../../scenario.ts";
import { expectOnce, providerSteps, RECOMMENDED, stepOptions, tags } from "../application.ts";
import { type Changes, type ChangingApplication, steadyTraffic, type Versions } from "./change.ts";

/** The names of the steps between the first and the last one. "transcode" is another name for "encode". */
type Code = ReadonlyArray<"scan" | "encode" | "transcode">;

export const STEP_CHANGES: Changes<Code> = {
  insert: [["encode"], ["scan", "encode"]],
  remove: [["scan", "encode"], ["encode"]],
  rename: [
    ["scan", "encode"],
    ["scan", "transcode"],
  ],
};

export function steps(scenario: Scenario, [v1, v2]: Versions<Code>): ChangingApplication {
  const storage = new Provider(scenario, "videos", "allocate");
  const scanner = new Provider(scenario, "videos", "scan");
  const encoder = new Provider(scenario, "videos", "encode");
  encoder.renamedStep = "transcode";
  const catalog = new Provider(scenario, "videos", "list-video");
  const { book, bookWithUndo } = providerSteps(scenario);
  const accepted: string[] = [];

  const define = (names: Code) =>
    service("videos", RECOMMENDED, {
      publish: handler({ tags }, async (ctx: Context, video: Item) => {
        // After an undone step, a restart recognizes the kept steps by their names.
        await (scenario.has("videos.undo", 0.3) ? bookWithUndo : book)(ctx, storage, video);
        const run = (name: Code[number]): Promise<string> => {
          const provider = name === "scan" ? scanner : encoder;
          return ctx.run(name, (step) => provider.book(step, video), stepOptions(scenario, provider));
        };
        if (scenario.has("videos.parallel", 0.3)) await Promise.all(names.map(run));
        else for (const name of names) await run(name);
        await book(ctx, catalog, video);
      }),
    });

  return {
    providers: [storage, scanner, encoder, catalog],
    changesSteps: true,
    definitions: (release) => [define(release === "v2" ? v2 : v1)],
    traffic: (client) =>
      steadyTraffic(scenario, "video", async (subject) => {
        if (scenario.has(`${subject}.rejected`)) catalog.rejectedOnce.add(subject);
        await client.send(define(v1).publish, { subject });
        accepted.push(subject);
      }),
    *audit() {
      for (const subject of accepted) {
        for (const provider of [storage, encoder, catalog]) yield* expectOnce(provider, subject);
        if (scanner.entries(subject).length > 0) yield* expectOnce(scanner, subject);
      }
    },
  };
}
