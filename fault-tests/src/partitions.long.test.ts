import { partitions, partitionsOnNats } from "./experiments/partitioned-clusters.ts";
import { partitionRounds } from "./testing/partition-rotation.ts";
import { testShortRun } from "./testing/short-run.ts";

testShortRun(partitions, partitionRounds(partitions));
testShortRun(partitionsOnNats, partitionRounds(partitionsOnNats));
