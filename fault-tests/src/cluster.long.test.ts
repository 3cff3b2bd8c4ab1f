import { clusters, clustersOnNats } from "./experiments/clusters.ts";
import { testShortly } from "./testing/short-run.ts";

testShortly(clusters);
testShortly(clustersOnNats);
