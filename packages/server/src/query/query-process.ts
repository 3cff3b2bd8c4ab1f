/** The entry point of the query process. */

import module from "node:module";

import { superviseQueries } from "./query-supervisor.ts";

// Node writes the compile cache on a normal exit, but this process is always killed.
module.flushCompileCache?.();
superviseQueries();
