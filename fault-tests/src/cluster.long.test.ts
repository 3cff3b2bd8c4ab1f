import { clusters, clustersOnMariadb, clustersOnMysql, clustersOnNats } from "./experiments/clusters.ts";
import { testShortly } from "./testing/short-run.ts";

testShortly(clusters);
testShortly(clustersOnMysql);
testShortly(clustersOnMariadb);
testShortly(clustersOnNats);
