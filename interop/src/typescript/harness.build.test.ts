import { buildProgram } from "../build-program.ts";
import { TYPESCRIPT_HARNESS } from "../languages.ts";

buildProgram(TYPESCRIPT_HARNESS);
