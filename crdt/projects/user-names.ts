/** Names a project's users in messages. The CLI and the web UI load this file too. */
import { firstOf } from '../listed.ts';
import type { ProjectUser } from './users.ts';

const usersNamedMax = 20;

/** Formats users such as 'crm (crm-app, crm-worker), wiki (wiki-app)'. */
export function formatUsers(users: readonly ProjectUser[]): string {
  const names = users.flatMap(({ project, services }) =>
    project === 'command' || project === '' ? services : `${project} (${firstOf(services)})`,
  );
  return firstOf(names, usersNamedMax);
}
