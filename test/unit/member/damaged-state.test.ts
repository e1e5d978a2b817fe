/** Tests that the core reports its damaged state files, and keeps them for inspection. */
import { existsSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { describe, expect, onTestFinished, test } from 'vitest';
import { runsState } from '../../../daemon/exclusive/jobs/runs.ts';
import { silentLog } from '../../../daemon/base/logger.ts';
import { AuditHeads, type AuditHeadsOptions } from '../../../daemon/member/audit/audit-heads.ts';
import { keptDataState } from '../../../daemon/member/local-member.ts';
import { Displays } from '../../../daemon/trust/displays.ts';
import type { StatePlace } from '../../../plugins/api.ts';
import { readState } from '../../../daemon/system/state.ts';

describe.each<[string, string, (place: StatePlace) => unknown]>([
  [
    'kept-data.json',
    '{"v":1,"hosts":[["h",[["db-0","/data"]]]]}',
    (place) => readState(keptDataState, place),
  ],
  [
    'job-runs.json',
    '{"v":1,"jobs":[{"service":"s","runs":[{"number":2,"host":"h","state":"done","startedMs":1}]}]}',
    (place) => readState(runsState, place),
  ],
  [
    'audit-heads.json',
    '{"v":1,"seen":{"n":[{"seq":1,"hash":"h","atWallMs":1}]}}',
    (place) => new AuditHeads(place as AuditHeadsOptions),
  ],
  [
    'displays.json',
    '{"v":1,"displays":[{"name":"hall","hash":"h","operator":"ada","sinceWallMs":1}]}',
    ({ stateDir, reportDamage }) =>
      new Displays(join(stateDir, 'displays.json'), silentLog, reportDamage).list(),
  ],
])('%s', (name, valid, read) => {
  test.each<[string, number, (path: string) => void]>([
    ['missing', 0, () => undefined],
    ['intact', 0, (path) => writeFileSync(path, valid)],
    ['truncated', 1, (path) => writeFileSync(path, valid.slice(0, 20))],
    ['invalid', 1, (path) => writeFileSync(path, valid.replace('"h"', '5'))],
    ['a directory', 1, (path) => mkdirSync(path)],
  ])('that is %s causes %i reports', (_, count, create) => {
    const stateDir = mkdtempSync(join(tmpdir(), 'trellis-damaged-'));
    onTestFinished(() => rmSync(stateDir, { recursive: true }));
    create(join(stateDir, name));
    const copies: string[] = [];
    read({ stateDir, reportDamage: (copy) => copies.push(copy) });
    expect(copies.filter(existsSync)).toHaveLength(count);
  });
});
