import { SQLITE } from "./testing/user-databases.ts";
import { transactionContract } from "./transactions.contract.ts";

transactionContract(SQLITE);
