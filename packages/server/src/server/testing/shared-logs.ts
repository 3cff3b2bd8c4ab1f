/** Gives the tests of commands direct access to the backend of a shared log. */

export { streamAdmin } from "../../../../log-nats/src/testing/stream-admin.ts";
export { openEntries } from "../shared-log-system.ts";
