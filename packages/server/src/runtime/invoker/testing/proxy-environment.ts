/** Calls the endpoint given in argv. Runs as a separate process, because Node reads the proxy variables at startup. */

import { request } from "node:http";

import { discoverManifest } from "../discovery.ts";
import { anyAddress } from "./session-harness.ts";

const [, , url = ""] = process.argv;
const manifest = await discoverManifest(url, {}, anyAddress());
console.log(`discovered ${manifest.sdk}`);
// This ordinary request uses the proxy, which proves to the test that the environment took effect.
request(url, (response) => response.resume()).end();
