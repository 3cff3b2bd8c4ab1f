import { partitionsOnMysql } from "./experiments/partitioned-clusters.ts";
import { testShortRun } from "./testing/short-run.ts";

testShortRun(partitionsOnMysql, { sample: 3 });
