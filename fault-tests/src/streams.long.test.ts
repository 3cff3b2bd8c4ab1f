import { streamKills, streamKillsOnSharedLog } from "./experiments/stream-kills.ts";
import { testShortRun } from "./testing/short-run.ts";

testShortRun(streamKills);
testShortRun(streamKillsOnSharedLog);
