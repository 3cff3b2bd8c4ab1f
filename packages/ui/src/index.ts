/** The components shared by Holdfast's console and Slipway's dashboard. Their styles are in `styles.css`. For browsers only. */
export { ChartGroup, ChartPlaceholders } from "./charts/chart-group.tsx";
export { failureRateColor, type ChartLine, type ChartMarker, type ChartSpec } from "./charts/chart-spec.ts";
export {
  projectedCounts,
  toRates,
  chooseRateUnit,
  toRatios,
  seriesTotal,
  bucketPoints,
  type TimeBuckets,
  type IntervalValues,
} from "./charts/intervals.ts";
export { Sparkline } from "./charts/sparkline.tsx";
export {
  rangeLengthMs,
  RANGE_PRESETS,
  timeRangeToQuery,
  refreshIntervalMs,
  parseTimeRange,
  TimeRangePicker,
  ZoomBar,
  type TimeRange,
} from "./charts/time-range.tsx";
export { CopyableCommand, CopyButton } from "./components/copy-button.tsx";
export { Dialog, DismissButton } from "./components/dialog.tsx";
export { EmptyState } from "./components/empty-state.tsx";
export { DetailList, type DetailRow } from "./components/detail-list.tsx";
export { formValue, Form, TextInput, VERBATIM_TEXTAREA_PROPS } from "./components/form.tsx";
export { Icon } from "./components/icon.tsx";
export { isImeComposing } from "./components/input-events.ts";
export { LabelLink, SafeText } from "./components/escaped-text.tsx";
export { ConfirmDialog, useConfirmation } from "./components/confirm-dialog.tsx";
export { REASON_KEY, ReasonField } from "./components/reason-field.tsx";
export { Section } from "./components/section.tsx";
export { Badge, StatusIcon, type StatusIconName, type BadgeState } from "./components/status-badge.tsx";
export { Tabs, type Tab } from "./components/tabs.tsx";
export {
  Timeline,
  TimelineTrack,
  type TimelineBarFill,
  type TimeScale,
  type TimelineSpan,
} from "./charts/timeline.tsx";
export {
  renderRoute,
  type NavigationBadgeCount,
  type NavigationEntry,
  type PageRoute,
} from "./layout/navigation.tsx";
export { navigate, hrefTo, parseRoute, toQueryString, useRoute, type UiRoute } from "./browser/route.ts";
export { UI_BASE_URL, createUiSessionTools } from "./browser/session.ts";
export { PageLayout, type CliEquivalentSpec, type PageLayoutProps } from "./layout/page-layout.tsx";
export { AppShell } from "./layout/app-shell.tsx";
export { SignIn } from "./layout/sign-in.tsx";
export { applyTheme } from "./browser/theme.tsx";
export type { SearchBoxSource, SearchBoxItem } from "./layout/search-box.tsx";
export { compactNumber, compactPercent } from "./text/compact-number.ts";
export { errorText } from "./text/error-text.ts";
export { formatCount } from "./text/format-count.ts";
export { formatAge, formatTimeOfDay, formatDay, formatElapsed, formatTime } from "./text/format-time.ts";
