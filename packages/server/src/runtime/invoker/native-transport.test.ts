import { sessionContract } from "./session.contract.ts";
import { overSocket } from "./testing/session-harness.ts";

sessionContract("over a socket", overSocket);
