/** The program that `runApart` starts for the cluster experiments. */
import { apart } from "./apart.ts";
import { runRounds } from "./rounds.ts";

await apart(runRounds);
