/** After a file is applied, navigates to the services that it started. If it started only one, opens that service's log. */
import type { ApplyAnswer } from '../../operations/desired/desired-answers.ts';
import { at, go } from '../route.ts';

/** `source` identifies the applied file. It is '' or `command` if the services do not belong to a project. */
export function openAppliedServices({ changes, plan }: ApplyAnswer, source: string): void {
  const named = [
    ...changes.flatMap(({ path }) => /^services\/([^/]+)\//.exec(path)?.[1] ?? []),
    ...(plan?.steps ?? []).flatMap(({ object, service }) => (object === 'storage' ? [] : service)),
  ];
  const services = [...new Set(named)];
  const [only] = services;
  if (only === undefined) go(at(['services']));
  else if (services.length === 1 || source === '' || source === 'command')
    go(at(['services', only], { to: 'log' }));
  else go(at(['services'], { project: source }));
}
