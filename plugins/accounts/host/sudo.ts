/** Maintains the sudoers file of the accounts. */
import { linesOf, outputOf, placeFile, findUser, hasLoginShell } from './system.ts';
import type { DesiredAccount } from '../schema/status.ts';
import { hostError } from '../../shared/host-error.ts';
import { installCommand, runTool } from '../../../daemon/sdk/system.ts';

export const sudoersFile = '/etc/sudoers.d/trellis-accounts';

/**
 * Returns the names that get a sudo rule. An existing user without a login shell belongs to a service, such as
 * `www-data`, which the rule would make root.
 */
export async function sudoersOf(accounts: readonly DesiredAccount[]): Promise<string[]> {
  const names: string[] = [];
  for (const { name } of accounts.filter(({ hasSudo }) => hasSudo)) {
    // A failed lookup is reported for its account, and must not keep other rules from being removed.
    const user = await findUser(name).catch(() => null);
    if (user === null || hasLoginShell(user)) names.push(name);
  }
  return names;
}

/** Gives sudo to exactly these users, and returns whether anything changed. Rules are removed even if `visudo` fails. */
export async function setSudoers(names: readonly string[]): Promise<boolean> {
  // Without quotes, a name such as `sudoedit` would be a keyword.
  const rules = names.map((name) => `"${name}" ALL=(ALL:ALL) NOPASSWD: ALL`);
  const present = await linesOf(sudoersFile);
  const kept = rules.filter((rule) => present.includes(rule));
  const isChanged = await placeFile(sudoersFile, kept, 0o440);
  if (kept.length === rules.length) return isChanged;
  const result = await runTool('visudo', ['-c', '-f', '-'], { input: rules.join('\n') });
  if (result.isMissing)
    throw hostError('sudo is not installed', `install it: ${installCommand(['visudo'])}`);
  if (result.code !== 0)
    throw hostError(
      `visudo rejects the rules for accounts: ${outputOf(result)}`,
      'run `visudo -c`',
    );
  return await placeFile(sudoersFile, rules, 0o440);
}
