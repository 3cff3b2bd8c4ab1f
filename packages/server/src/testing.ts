/** Runs the real engine inside a test's process, with a clock that advances only when the test advances it. */
export { HoldfastError, type ErrorCode } from "@holdfast/protocol";
export {
  createTestEngine,
  TestEngine,
  type TestEngineInternals,
  type TestEngineOptions,
} from "./hosts/embedded/test-engine.ts";
