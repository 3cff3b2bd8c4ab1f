import { kills } from "./experiments/kills.ts";
import { testShortRun } from "./testing/short-run.ts";

testShortRun(kills, { sample: 20 });
