/** Each label is printed once, while a release changes the handler that clients and other handlers call to print it. */
import assert from "node:assert/strict";

import { type Context, handler, service } from "@holdfast/sdk/v1";

import { type Item, Provider } from "../../provider.ts";
import type { Scenario } from "../../scenario.ts";
import { expectOnce, providerSteps, RECOMMENDED, type Release, tags } from "../application.ts";
import { type Changes, type ChangingApplication, steadyTraffic, type Versions, workMs } from "./change.ts";

interface Code {
  /** The callers use the first name. */
  readonly names: readonly [string, ...string[]];
  /** Only a release that replaces the other version declares the rename. */
  readonly renamedFrom?: string;
}

export const HANDLER_CHANGES: Changes<Code> = {
  add: [{ names: ["print"] }, { names: ["render", "print"] }],
  remove: [{ names: ["render", "print"] }, { names: ["print"] }],
  rename: [{ names: ["print"] }, { names: ["render"] }],
  "declared-rename": [
    { names: ["print"], renamedFrom: "render" },
    { names: ["render"], renamedFrom: "print" },
  ],
};

export function handlers(scenario: Scenario, [v1, v2]: Versions<Code>): ChangingApplication {
  const printer = new Provider(scenario, "labels", "print-label");
  const { book } = providerSteps(scenario);
  const accepted: string[] = [];
  let current = define("v1");

  function define(release: Release) {
    const { names, renamedFrom = [] } = release === "v2" ? v2 : v1;
    const implementation = handler(
      { tags, renamedFrom: release === "v1" ? [] : renamedFrom },
      (ctx: Context, label: Item) => book(ctx, printer, label),
    );
    const labels = service(
      "labels",
      RECOMMENDED,
      Object.fromEntries(names.map((name) => [name, implementation])),
    );
    const print = labels[names[0]] ?? assert.fail();
    const parcels = service(
      "parcels",
      { ...RECOMMENDED, versioning: scenario.has("automatic-moves") ? "newest" : "pinned" },
      {
        pack: handler({ tags }, async (ctx: Context, label: Item) => {
          await ctx.sleep(`${workMs(scenario)}ms`);
          await ctx.send(print, label);
        }),
      },
    );
    return { definitions: [labels, parcels], print, pack: parcels.pack };
  }

  return {
    providers: [printer],
    callerService: "parcels",
    definitions: (release) => define(release).definitions,
    onRelease: (release) => void (current = define(release)),
    traffic: (client) =>
      steadyTraffic(scenario, "label", async (subject) => {
        if (scenario.has("calls-from-handlers")) await client.send(current.pack, { subject });
        else await client.send(current.print, { subject }, { delay: `${workMs(scenario)}ms` });
        accepted.push(subject);
      }),
    audit: () => accepted.flatMap((subject) => [...expectOnce(printer, subject)]),
  };
}
