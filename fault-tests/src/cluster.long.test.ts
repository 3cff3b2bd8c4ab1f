import { clusters, clustersOnMariadb, clustersOnMysql, clustersOnNats } from "./experiments/clusters.ts";
import { testShortRun } from "./testing/short-run.ts";

testShortRun(clusters);
testShortRun(clustersOnMysql);
testShortRun(clustersOnMariadb);
testShortRun(clustersOnNats);
