import { testBuild } from "../build-program.ts";
import { languageNamed } from "../languages.ts";

testBuild(languageNamed("Python"));
