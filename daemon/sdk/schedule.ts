/** Schedules, windows and time zones. */
export { nextRunMs } from '../exclusive/jobs/due-run.ts';
export { formatNextWindow, isOpen } from '../plan/schedule/windows.ts';
export { zoneOffset } from '../base/time-zones.ts';
