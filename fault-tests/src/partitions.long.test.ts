import { partitions, partitionsOnMysql, partitionsOnNats } from "./experiments/partitioned-clusters.ts";
import { testShortly } from "./testing/short-run.ts";

testShortly(partitions);
testShortly(partitionsOnMysql);
testShortly(partitionsOnNats);
