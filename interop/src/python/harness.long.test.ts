import { join } from "node:path";

import { harnessSuite } from "../harness/suite.contract.ts";
import { languageNamed } from "../languages.ts";

const python = languageNamed("Python");
harnessSuite(python, [python.run[0], "-B", join(python.folder, "harness.py")]);
