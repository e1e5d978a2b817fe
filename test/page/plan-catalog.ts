/**
 * `node test/page/plan-catalog.ts DIRECTORY` plans every template of a directory on three simulated hosts, with a domain
 * and a value for each required variable. It prints the cause of each refusal, and the totals.
 */
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import type { ApplyAnswer } from '../../daemon/answers/desired.ts';
import { asClusterError, reasonOf } from '../../daemon/base/errors.ts';
import type { TemplateList } from '../../plugins/packages/answers.ts';
import { credentials, serveRepositories } from './repositories.ts';
import { PageWorld } from './world.ts';

const [directory = '.'] = process.argv.slice(2);
const world = await PageWorld.make('shop', {
  hostCount: 3,
  roles: ['main'],
  startWallMs: Date.now(),
});
const repositories = await serveRepositories(world);
const files = readdirSync(directory).filter((name) => /\.ya?ml$/.test(name));
const url = repositories.push(
  'catalog',
  Object.fromEntries(files.map((name) => [name, readFileSync(join(directory, name))])),
);
await world.open();
await world.call('project/catalog', { name: 'all', url, credentials });

async function plan(name: string, privileged: boolean): Promise<ApplyAnswer> {
  const { addresses, variables } = (
    await world.call<TemplateList>('project/templates', { word: name })
  ).details!;
  const required = variables.filter(({ state }) => state === 'required');
  const set = Object.fromEntries(required.map((one) => [one.name, 'some-value']));
  const domain = addresses.length === 0 ? {} : { domain: ['app.example.com'] };
  return await world.call('package/import', { name, set, ...domain, privileged, dryRun: true });
}

const totals: Record<string, number> = { accepted: 0, 'accepted with --privileged': 0, refused: 0 };
for (const file of files) {
  const name = `all/${file.replace(/\.ya?ml$/, '')}`;
  let outcome = 'accepted';
  try {
    const answer = await plan(name, false).catch((error: unknown) => {
      if (asClusterError(error).details['needsPrivileges'] !== true) throw error;
      outcome = 'accepted with --privileged';
      console.log(`privileged ${reasonOf(error)}`);
      return plan(name, true);
    });
    for (const text of answer.plan?.warnings ?? []) console.log(`warning ${name}: ${text}`);
  } catch (error) {
    outcome = 'refused';
    console.log(`refused ${name}: ${reasonOf(error)}`);
  }
  totals[outcome]!++;
}
console.log(totals);
repositories.stop();
await world.stop();
