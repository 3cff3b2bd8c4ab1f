import { buildProgram } from "../build-program.ts";
import { languageNamed } from "../languages.ts";

buildProgram(languageNamed("Python"));
