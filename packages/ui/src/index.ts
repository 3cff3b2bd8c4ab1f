/** The components shared by Holdfast's console and Slipway's dashboard. Their styles are in `styles.css`. For browsers only. */
export { CopyButton } from "./components/copy-button.tsx";
export { fieldOf } from "./components/form-field.ts";
export { Name } from "./components/name.tsx";
export { Question } from "./components/question.tsx";
export { REASON_FIELD, ReasonField } from "./components/reason-field.tsx";
export { StateMark, type State } from "./components/state-mark.tsx";
export { goTo, linkTo, placeOf, queryText, usePlace, type Place } from "./layout/place.ts";
export { ADDRESS, defineSession } from "./layout/session.ts";
export { Sheet } from "./layout/sheet.tsx";
export { Shell } from "./layout/shell.tsx";
export { SignIn } from "./layout/sign-in.tsx";
export { errorText } from "./text/error-text.ts";
export { shownCount } from "./text/shown-count.ts";
export { shownDuration, shownMoment } from "./text/shown-time.ts";
