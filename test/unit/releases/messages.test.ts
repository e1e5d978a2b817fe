/**
 * Tests that this release understands the first release's messages and stored state, and still includes all of their
 * fields; see `sample-messages.ts`.
 */
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { describe, expect, test } from 'vitest';
import { decode, encode } from '../../../crdt/codec.ts';
import { readFact } from '../../../crdt/facts/topic.ts';
import { storageTopic } from '../../../crdt/facts/storage-fact.ts';
import { leaseFactOf, leaseTopic } from '../../../daemon/exclusive/facts.ts';
import type { GuardStatus } from '../../../daemon/lease/guard-api.ts';
import { validateCommand, validateDesired } from '../../../daemon/guard/validation.ts';
import { Layout } from '../../../plugins/storage/host/layout.ts';
import { missingPaths } from './shape.ts';
import { sampleState, sampleGuardDesired } from './sample-messages.ts';
import { hostTopic } from '../../../crdt/facts/host-fact.ts';
import { instancesTopic } from '../../../crdt/facts/instances-fact.ts';

const golden = JSON.parse(
  readFileSync(new URL('../../fixtures/golden/spoken-v1.json', import.meta.url), 'utf8'),
) as {
  wish: object;
  state: { id: string };
  commands: readonly { kind: string }[];
  guard: { status: GuardStatus };
  facts: Record<'host' | 'docker' | 'storage' | 'lease', object>;
};

describe('the guard process socket', () => {
  test('accepts the desired state of both releases, which still includes the original fields', () => {
    expect(sampleGuardDesired()).toMatchObject(golden.wish);
    expect([validateDesired(golden.wish), validateDesired(sampleGuardDesired())]).toEqual([
      null,
      null,
    ]);
  });

  test.each(golden.commands.map((command) => [command.kind, command] as const))(
    "accepts the first release's %s command",
    (_, command) => expect(validateCommand(command)).toBeNull(),
  );
});

describe('status facts', () => {
  const reported = (topic: keyof typeof golden.facts): unknown =>
    decode(encode(golden.facts[topic]));

  test('from the first release are read unchanged', () => {
    expect(readFact(hostTopic, reported('host'))).toEqual({ ...golden.facts.host, v: 1, level: 1 });
    expect(readFact(instancesTopic, reported('docker'))).toEqual(golden.facts.docker);
    expect(readFact(storageTopic, reported('storage'))).toEqual(golden.facts.storage);
    expect(readFact(leaseTopic, reported('lease'))).toMatchObject(golden.facts.lease);
  });

  test('about leases include every field that the first release reads', () => {
    const { status } = golden.guard;
    expect(leaseFactOf(status, 7441, status.self, [])).toMatchObject(golden.facts.lease);
  });
});

describe("a storage's state.json", () => {
  test('includes every field that the first release needs', async () => {
    expect(missingPaths(JSON.parse(await sampleState()), golden.state)).toEqual([]);
    expect(JSON.parse(await sampleState())).toMatchObject(golden.state);
  });

  test('from the first release can be opened', async () => {
    const dir = mkdtempSync(join(tmpdir(), 'trellis-golden-'));
    try {
      const path = join(dir, 'data');
      for (const each of [path, join(dir, '.data.trellis')]) mkdirSync(each);
      writeFileSync(join(path, 'row'), 'kept');
      writeFileSync(join(dir, '.data.trellis', 'state.json'), JSON.stringify(golden.state));
      expect(await new Layout(path, golden.state.id).open()).toMatchObject(golden.state);
      expect(readFileSync(join(path, 'row'), 'utf8')).toBe('kept');
    } finally {
      rmSync(dir, { recursive: true, force: true });
    }
  });
});
