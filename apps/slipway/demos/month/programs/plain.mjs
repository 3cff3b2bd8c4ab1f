// A server that keeps nothing.

import { serve } from "./serve.mjs";

serve();
