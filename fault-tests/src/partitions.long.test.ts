import { partitions, partitionsOnNats } from "./experiments/partitioned-clusters.ts";
import { testShortRun } from "./testing/short-run.ts";

testShortRun(partitions, { sample: 3 });
testShortRun(partitionsOnNats, { sample: 3 });
