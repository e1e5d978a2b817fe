/**
 * Assigns each test file to one of three levels: `quick` for `npm test`, `ci` for what `.ci/run` adds, and `full` for
 * what only `npm run test:full` runs. The folder decides. To put a new file at another level, name it `NAME.ci.test.ts`
 * or `NAME.full.test.ts`.
 */
import path from 'node:path';

export type Level = 'quick' | 'ci' | 'full';

/** Patterns below test/, without '.test.ts'. The first rule that matches applies, and all other files are `quick`. */
export const rules: readonly (readonly [Level, readonly string[]])[] = [
  ['ci', ['**/*.ci']],
  ['full', ['**/*.full']],

  // The one journey of `npm test`.
  ['quick', ['e2e/quick/everyday']],

  // The cheapest files in slow folders that guard data, exclusivity, privileges and released behavior.
  [
    'ci',
    ['e2e/{exclusive-pause,privileges,releases,storage-handover}', 'page/{approval,first-service}'],
  ],

  // Slow files in fast folders that guard the same things.
  [
    'ci',
    [
      'property/{dry-run,plan/apply}',
      'sim/{failover,replay,swarm,lease/scenarios/schedules}',
      'unit/{lease/chain-orders,node/approval,operations/apply,secrets/vault,secrets/waiting}',
    ],
  ],

  // Slow files that guard other things.
  [
    'full',
    [
      'conformance/{compose,notifications,providers}/**',
      'conformance/docker/{drift,images,output,replacement}',
      'conformance/firewall/{closed,outgoing,packets}',
      'property/{conflicts,file-templates,plan/capacity,promotion,template-cost}',
      'sim/{large-cluster,membership,notifications,system-updates}',
      'unit/{api/web-ui,capacity/scaling,cli/examples,house/load,links/links,logger}',
      'unit/{packages/import,schedule/times}',
      'unit/bootstrap/{bundle,programs,run}',
      'unit/compose/{lost-values,published}',
      'unit/net/{blob-transfer,silent-cut}',
      'unit/operations/{large-file,rollout-progress}',
      'unit/promotion/{changes,failures,promote,rules}',
    ],
  ],

  ['ci', ['{conformance,model,e2e/quick}/**']],
  ['full', ['{e2e,page}/**']],
];

export function matches(file: string, pattern: string): boolean {
  return path.matchesGlob(file.replace(/\.test\.ts$/, ''), `test/${pattern}`);
}

export function levelOf(file: string): Level {
  const rule = rules.find(([, patterns]) => patterns.some((pattern) => matches(file, pattern)));
  return rule?.[0] ?? 'quick';
}
