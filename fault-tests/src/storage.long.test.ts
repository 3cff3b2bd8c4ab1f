import { bitFlips } from "./experiments/bit-flips.ts";
import { failingSyncs } from "./experiments/failing-syncs.ts";
import { fullDisks } from "./experiments/full-disks.ts";
import { powerCuts } from "./experiments/power-cuts.ts";
import { testShortRun } from "./testing/short-run.ts";

testShortRun(powerCuts);
testShortRun(failingSyncs);
testShortRun(fullDisks);
testShortRun(bitFlips);
