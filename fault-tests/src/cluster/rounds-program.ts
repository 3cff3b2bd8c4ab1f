/** The program that `runIsolated` starts for the cluster experiments. */
import { serveIsolated } from "./namespaces.ts";
import { runRounds } from "./rounds.ts";

await serveIsolated(runRounds);
