import { ALL_CASES, conformanceSuite } from "../conformance/suite.contract.ts";
import { languageNamed } from "../languages.ts";
import { OPEN } from "../modes.ts";

conformanceSuite(languageNamed("TypeScript"), ALL_CASES, OPEN);
