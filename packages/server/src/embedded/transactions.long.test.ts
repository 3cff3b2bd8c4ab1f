import { MARIADB, POSTGRES } from "./testing/user-databases.ts";
import { transactionContract } from "./transactions.contract.ts";

transactionContract(POSTGRES);
transactionContract(MARIADB);
