/** The entry point of the query process. */

import module from "node:module";

import { superviseQueries } from "./query-supervisor.ts";

// Flush the compile cache now. Node writes it only on a normal exit, and this process is always killed.
module.flushCompileCache?.();
superviseQueries();
