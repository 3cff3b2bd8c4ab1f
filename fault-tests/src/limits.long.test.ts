import { clockJumps } from "./experiments/clock-jumps.ts";
import { rates } from "./experiments/rates.ts";
import { scarceDescriptors } from "./experiments/scarce-descriptors.ts";
import { scarceMemory } from "./experiments/scarce-memory.ts";
import { slowSyncs } from "./experiments/slow-syncs.ts";
import { testShortRun } from "./testing/short-run.ts";

testShortRun(slowSyncs);
testShortRun(clockJumps);
testShortRun(scarceMemory);
testShortRun(scarceDescriptors);
testShortRun(rates);
