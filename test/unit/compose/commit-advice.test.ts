/** Tests that advice for a commit names no flag of `apply`, because nobody can add one. */
import { expect, test } from 'vitest';
import { firstHost, leftoverVolumesError } from '../../../daemon/compose/first-host.ts';
import { choosePinnedHost } from '../../../daemon/compose/pinned-host.ts';
import { reasonOf } from '../../../daemon/base/errors.ts';
import type { ProjectGround } from '../../../daemon/answers/project.ts';

type Host = ProjectGround['hosts'][number];

function cluster(first: Partial<Host>, second: Partial<Host> = {}): ProjectGround {
  const host = { roles: ['main'], isAlive: true, leaseFault: null, hasFiles: false };
  const hosts = [
    { ...host, name: 'h1', isSelf: true, ...first },
    { ...host, name: 'h2', isSelf: false, ...second },
  ];
  return { project: null, roles: [], hosts };
}

const needs = { role: null, ports: [], isBound: false, services: {} };
const bound = { name: 'shop', parts: ['/mnt'], role: 'main', said: null, applied: {}, missing: [] };
const volumes = [{ name: 'data', part: 'volumes/data', engineName: null, isExternal: false }];
const left = { name: 'shop_data', directory: '/docker/data', project: null, volume: null };
const inDocker = { ...cluster({}), volumes: [left] };

const cases: Readonly<Record<string, (isFromGit: boolean) => unknown>> = {
  'a less busy host': (isFromGit) =>
    firstHost(cluster({ projects: 1 }, { projects: 0 }), { ...needs, isFromGit }),
  'files on two hosts': (isFromGit) =>
    firstHost(cluster({ hasFiles: true }, { hasFiles: true }), { ...needs, isFromGit }),
  "Docker's volumes": (isFromGit) =>
    leftoverVolumesError(inDocker, { name: 'shop', volumes, role: null, host: 'h2', isFromGit })
      ?.message,
  'a host without the role': (isFromGit) =>
    choosePinnedHost(cluster({ roles: [] }), { ...bound, isFromGit }),
  'a host of another environment': (isFromGit) =>
    choosePinnedHost(cluster({ isSelf: false }), { ...bound, isFromGit }),
};

test.each(Object.entries(cases))('the advice about %s fits its source', (_title, advise) => {
  const adviceFor = (isFromGit: boolean): string => {
    try {
      return JSON.stringify(advise(isFromGit));
    } catch (error) {
      return reasonOf(error);
    }
  };
  expect(adviceFor(false)).toContain('--init-on');
  expect(adviceFor(true)).not.toMatch(/--init-on|--empty|apply again/);
});
