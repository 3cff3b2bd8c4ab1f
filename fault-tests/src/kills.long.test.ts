import { kills } from "./experiments/kills.ts";
import { testShortly } from "./testing/short-run.ts";

testShortly(kills);
