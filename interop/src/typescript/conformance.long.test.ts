import { ALL_CASES, conformanceSuite, killSuite } from "../conformance/suite.contract.ts";
import { languageNamed } from "../languages.ts";
import { SUSPENDED } from "../modes.ts";

const typescript = languageNamed("TypeScript");
conformanceSuite(typescript, ALL_CASES, SUSPENDED);
killSuite(typescript, ALL_CASES);
