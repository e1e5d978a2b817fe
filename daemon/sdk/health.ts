/** Alerts, and the results of `doctor`. */
export { alertsOfAll } from '../health/alerts/alert.ts';
export { startGuardAdvice } from '../member/problems/log-location.ts';
export {
  bad,
  good,
  resultOf,
  warn,
  type CheckResult,
  type NamedCheck,
} from '../health/check-result.ts';
export type { ProtectionReason } from '../answers/protection.ts';
