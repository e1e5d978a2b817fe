/** Loads the code of a command that does more than call one operation. */
import type { Command, CoreHandler, Handler } from '../commands/spec.ts';

const coreHandlers: Readonly<Record<CoreHandler, () => Promise<Handler>>> = {
  apply: () => import('./handlers/apply.ts'),
  completion: () => import('./handlers/completion.ts'),
  context: () => import('./handlers/context.ts'),
  daemon: () => import('./handlers/daemon.ts'),
  deployments: () => import('./handlers/deployments.ts'),
  dev: () => import('./handlers/dev.ts'),
  diff: () => import('./handlers/diff.ts'),
  doctor: () => import('./handlers/doctor.ts'),
  down: () => import('./handlers/down.ts'),
  events: () => import('./handlers/events.ts'),
  exec: () => import('./handlers/exec.ts'),
  export: () => import('./handlers/export.ts'),
  force: () => import('./handlers/force.ts'),
  help: () => import('./handlers/help.ts'),
  history: () => import('./handlers/history.ts'),
  'image-push': () => import('./handlers/image-push.ts'),
  init: () => import('./handlers/init.ts'),
  invite: () => import('./handlers/invite.ts'),
  'job-run': () => import('./handlers/job-run.ts'),
  join: () => import('./handlers/join.ts'),
  live: () => import('./handlers/live.ts'),
  lock: () => import('./handlers/lock.ts'),
  login: () => import('./handlers/login.ts'),
  map: () => import('./handlers/map.ts'),
  operator: () => import('./handlers/operator.ts'),
  plan: () => import('./handlers/plan.ts'),
  'totp-enable': () => import('./handlers/totp-enable.ts'),
};

export function loadHandler(handler: NonNullable<Command['handler']>): Promise<Handler> {
  return typeof handler === 'string' ? coreHandlers[handler]() : handler();
}
