/** Runs a temporary server for the tests of an application in any language. Only `holdfast test-server` imports this module. */
export { startTestServer, type TestServer } from "./hosts/test-server/start-test-server.ts";
