import { MYSQL_KINDS, POSTGRES } from "./testing/user-databases.ts";
import { handleContract } from "./transaction-handle.contract.ts";
import { transactionContract } from "./transactions.contract.ts";

for (const kind of [POSTGRES, ...MYSQL_KINDS]) {
  transactionContract(kind);
  handleContract(kind);
}
