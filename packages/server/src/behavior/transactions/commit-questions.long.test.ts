import { commitQuestionsContract } from "./commit-questions.contract.ts";
import { MYSQL_KINDS, POSTGRES, SQLITE } from "./testing/user-databases.ts";

for (const kind of [SQLITE, POSTGRES, ...MYSQL_KINDS]) commitQuestionsContract(kind);
