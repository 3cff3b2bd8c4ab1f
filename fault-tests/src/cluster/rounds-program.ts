/** The program that `runIsolated` starts for the cluster experiments. */
import { serveIsolated } from "./apart.ts";
import { runRounds } from "./rounds.ts";

await serveIsolated(runRounds);
