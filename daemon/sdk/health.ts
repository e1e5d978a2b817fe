/** Alerts, and the results of `doctor`. */
export { alertsOfAll } from '../health/alerts/alert.ts';
export { startGuardAdvice } from '../health/alerts/log-location.ts';
export {
  bad,
  good,
  resultOf,
  warn,
  type CheckResult,
  type NamedCheck,
} from '../health/doctor/check-result.ts';
