/**
 * The test program described in ../../README.md, written with Restate's TypeScript SDK. Like the programs in other
 * languages, it runs as a separate process.
 */
import { createServer } from "node:http2";

import * as restate from "@restatedev/restate-sdk";

import * as calls from "./services/calls.ts";
import { Failing } from "./services/failures.ts";
import { VirtualObjectCommandInterpreter } from "./services/interpreter.ts";
import * as objects from "./services/objects.ts";
import { VERSIONS, versioned, Workshop } from "./services/upkeep.ts";
import * as utilities from "./services/utilities.ts";

const options = { logger: () => {}, identityKeys: [process.env["E2E_REQUEST_SIGNING"] ?? ""] };
const everything = restate.createEndpointHandler({
  ...options,
  services: [
    ...Object.values({ ...calls, ...objects, ...utilities }),
    Failing,
    VirtualObjectCommandInterpreter,
    Workshop,
  ],
});
/** Each version is served under a path that starts with the version name. */
const versions = VERSIONS.map((version) => ({
  prefix: `/${version}/`,
  handle: restate.createEndpointHandler({ ...options, services: [...versioned(version)] }),
}));

const server = createServer((request, response) => {
  const handle = versions.find(({ prefix }) => request.url.startsWith(prefix))?.handle ?? everything;
  handle(request, response);
});
server.listen(Number(process.argv[2]), "127.0.0.1");
