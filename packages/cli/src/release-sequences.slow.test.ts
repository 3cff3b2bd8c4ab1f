/** Runs random operator commands on an application whose releases move or rename one subscriber, and checks which code each event starts. */
import assert from "node:assert/strict";
import { test } from "node:test";

import { service } from "@holdfast/sdk";
import { seededRandom } from "@holdfast/testkit";

import { startReleaseSeries } from "./testing/release-series.ts";

const SEEDS = 10;
const STEPS = 20;
const SERVICES = ["shop", "mail", "wallet"];

type Release = { readonly id: string; readonly names: string[]; readonly owner: string | undefined };

/** Returns a function that runs a random command. `target` is the release that the command names. */
function randomOperator({ admin, deploy, subscriber, rollBack }, random: () => number) {
  const pick = <Item>(items: readonly Item[]): Item => items[Math.floor(random() * items.length)];
  const releases: Release[] = [];
  const retired = new Set<string>();
  return async () => {
    const kind = releases.length < 2 ? "release" : pick(["release", "return", "return", "retirement"]);
    if (kind === "release") {
      const owner = pick([...SERVICES, undefined]);
      const names = SERVICES.filter((name) => name === "shop" || name === owner || random() < 0.25);
      const dropped = releases.findLast((each) => each.owner && !names.includes(each.owner))?.owner;
      const renamedFrom = owner !== undefined && random() < 0.6 ? dropped : undefined;
      const { id, triggers } = await deploy(
        ...names.map((name) =>
          name === owner
            ? service(name, { renamedFrom }, { on: subscriber(`${name} v${releases.length}`) })
            : service(name, { on: async () => {} }),
        ),
      );
      const target = { id, names, owner };
      return {
        kind,
        text: `v${releases.push(target) - 1} of ${names.join()} for ${owner}${renamedFrom ? ` (formerly ${renamedFrom})` : ""}`,
        target,
        triggers,
        retired,
      };
    }
    const target = pick(releases);
    const name = pick(target.names);
    if (retired.delete(name))
      return { ...(await admin.services.reinstate(name)), kind: "reinstate", text: name };
    if (kind === "return") {
      const { triggers } = await rollBack(target.id, name);
      return { kind, text: `${name} to v${releases.indexOf(target)}`, target, triggers, retired };
    }
    retired.add(name);
    return { ...(await admin.services.retire(name)), kind: "retire", text: name };
  };
}

for (let seed = 1; seed <= SEEDS; seed++) {
  test(`no command doubles, revives or ends a subscription without reporting it (seed ${seed})`, async (t) => {
    const series = await startReleaseSeries(t);
    const runCommand = randomOperator(series, seededRandom(seed));
    const trace: string[] = [];
    let before: string[] = [];
    for (let step = 0; step < STEPS; step++) {
      const { kind, text, target, triggers = [], retired } = await runCommand();
      const runs = await series.emit();
      const reported: string[] = triggers.flatMap((each) =>
        each.change === "renamed"
          ? [`removed ${each.renamedFrom.service}`, `added ${each.service}`]
          : `${each.change} ${each.service}`,
      );
      trace.push(`${kind} ${text}: reported [${reported.join()}], ran [${runs.join()}]`);
      const check = (condition: boolean, problem: string) =>
        assert.ok(condition, [problem, ...trace].join("\n"));
      const running = runs.map((label) => label.split(" ")[0]);
      for (const name of running.filter((each) => !before.includes(each))) {
        check(reported.includes(`added ${name}`) || reported.includes(`doubled ${name}`), "Unreported start");
        check(runs.length === 1 || reported.some((each) => each.startsWith("doubled")), "Unreported double");
        check(kind === "return" || name === (target?.owner ?? text), "Started as a side effect");
      }
      for (const name of before.filter((each) => !running.includes(each)))
        check(reported.includes(`removed ${name}`) || reported.includes(`stopped ${name}`), "Unreported end");
      if (kind === "reinstate")
        check(runs.length <= Math.max(1, before.length), "A reinstatement doubled the event");
      if (kind === "release" && target.owner !== undefined)
        check(
          running.includes(target.owner) !== retired.has(target.owner),
          "The release did not take effect",
        );
      if (before.some((name) => reported.includes(`stopped ${name}`)))
        check(runs.length > 0, "A stop left no subscriber");
      if (runs.length === 0 && before.length > 0)
        check(
          triggers.some(({ warning }) => warning),
          "The last subscriber ended without a warning",
        );
      if (runs.length === 0 && kind === "return" && target.owner !== undefined && !retired.has(target.owner))
        check(
          series.op.harness.server.engine.tables.service(target.owner).deployment !== target.id ||
            reported.includes(`stopped ${target.owner}`),
          "The target's subscriber silently does not run",
        );
      before = running;
    }
  });
}
