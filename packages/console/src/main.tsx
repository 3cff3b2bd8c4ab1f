/** The entry point of the console, which is served on the admin port. tools/package/console.mjs bundles it into one file. */
import { applyTheme } from "@holdfast/ui";
import { render } from "preact";

import { ConsoleApp } from "./app/console-app.tsx";

applyTheme();
const root = document.getElementById("page");
if (root !== null) render(<ConsoleApp />, root);
