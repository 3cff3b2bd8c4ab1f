import { test } from "node:test";

import { packedTarball } from "@holdfast/testkit";

import { followTutorial } from "./testing/follow-tutorial.ts";

test("the tutorial leads from an empty directory to a monitored server with a backup", async (t) =>
  followTutorial(t, await packedTarball()));
