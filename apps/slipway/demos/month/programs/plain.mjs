// A stateless server.

import { serve } from "./serve.mjs";

serve();
