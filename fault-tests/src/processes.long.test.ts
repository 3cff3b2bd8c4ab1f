import { freezes } from "./experiments/freezes.ts";
import { lyingHandlers } from "./experiments/lying-handlers.ts";
import { syscallKills } from "./experiments/syscall-kills.ts";
import { testShortly } from "./testing/short-run.ts";

testShortly(freezes);
testShortly(lyingHandlers);
testShortly(syscallKills);
