import { testBuild } from "../build-program.ts";
import { TYPESCRIPT_HARNESS } from "../languages.ts";

testBuild(TYPESCRIPT_HARNESS);
