import { generateKeyPairSync } from "node:crypto";

import { sessionContract } from "./session.contract.ts";
import { overSignedSocket } from "./testing/session-harness.ts";

sessionContract("over a signed connection", overSignedSocket(generateKeyPairSync("ed25519").privateKey));
