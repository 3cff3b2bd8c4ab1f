/** Slipway's dashboard, styled like Holdfast's console. tools/package/console.mjs bundles it into a single page. */
import { applyTheme } from "@holdfast/ui";
import { render } from "preact";

import { Dashboard } from "./app/dashboard.tsx";

applyTheme();
const root = document.getElementById("page");
if (root !== null) render(<Dashboard />, root);
