/** What `runApart` starts for the experiments with several servers. */
import { apart } from "./apart.ts";
import { runRounds } from "./rounds.ts";

await apart(runRounds);
