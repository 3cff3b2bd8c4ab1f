import { harnessSuite } from "../harness/suite.contract.ts";
import { languageNamed, pythonCommand } from "../languages.ts";

harnessSuite(languageNamed("Python"), (directory) => pythonCommand(directory, "harness.py"));
