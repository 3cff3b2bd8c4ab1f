import { freezes } from "./experiments/freezes.ts";
import { lyingHandlers } from "./experiments/lying-handlers.ts";
import { syscallKills } from "./experiments/syscall-kills.ts";
import { testShortRun } from "./testing/short-run.ts";

testShortRun(freezes);
testShortRun(lyingHandlers);
testShortRun(syscallKills);
