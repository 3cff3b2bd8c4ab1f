import { languageSuite } from "../conformance/suite.contract.ts";

languageSuite("Kotlin");
