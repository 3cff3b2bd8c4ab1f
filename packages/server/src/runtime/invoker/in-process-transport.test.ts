import { sessionContract } from "./session.contract.ts";
import { inProcess } from "./testing/session-harness.ts";

sessionContract("in the engine's own process", inProcess);
