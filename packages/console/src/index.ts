/** What other pages in the style of the console are made of, for example Slipway's dashboard. Their styles are in `shared.css`. */
export { goTo, linkTo, usePlace, type Place } from "./frame/place.ts";
export { shellWord } from "@holdfast/protocol";
export { SameOutside } from "./frame/same-outside.tsx";
export { ADDRESS, errorText } from "./frame/session.ts";
export { Sheet } from "./frame/sheet.tsx";
export { Shell } from "./frame/shell.tsx";
export { SignIn } from "./frame/sign-in.tsx";
export { CopyButton } from "./parts/copy-button.tsx";
export { fieldOf } from "./parts/form-field.ts";
export { Name, shownCount } from "./parts/names.tsx";
export { Plot, type PlotLine, type PlotRange } from "./parts/plot.tsx";
export { Question } from "./parts/question.tsx";
export { shownDuration, shownMoment } from "./parts/shown-time.ts";
export { StateMark, type State } from "./parts/state-mark.tsx";
