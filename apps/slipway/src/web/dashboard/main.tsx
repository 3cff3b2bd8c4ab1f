/** Slipway's dashboard, in the style of Holdfast's console. tools/package/console.mjs makes one page of it. */
import { render } from "preact";

import { Dashboard } from "./frame/dashboard.tsx";

const root = document.getElementById("page");
if (root !== null) render(<Dashboard />, root);
