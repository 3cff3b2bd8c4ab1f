import { streamKills, streamKillsOnSharedLog } from "./experiments/stream-kills.ts";
import { testShortly } from "./testing/short-run.ts";

testShortly(streamKills);
testShortly(streamKillsOnSharedLog);
