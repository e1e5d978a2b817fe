import { describe, expect, test } from 'vitest';
import { commands } from '../../../daemon/commands/table.ts';
import variables from '../../../plugins/variables/commands.ts';
import { suggestedCommands } from '../../explorer/advice.ts';
import { generated } from '../../explorer/commands.ts';
import { DataIdentity } from '../../explorer/data-identity.ts';
import { exemptions } from '../../explorer/exemptions.ts';
import type { Exploration } from '../../explorer/explore.ts';
import { shrink } from '../../explorer/shrink.ts';
import { formatSequence, parseSequence, type Sequence } from '../../explorer/steps.ts';
import { allowedLagMs, Writes } from '../../explorer/writes.ts';

describe('the command table', () => {
  const mutations = new Set(
    commands.filter((one) => 'isMutation' in one && one.isMutation).map(({ call }) => call),
  );
  const names = commands
    .filter(({ call }) => call !== undefined && mutations.has(call))
    .map(({ words }) => words.join(' '));
  const patterns = exemptions.flatMap(([, exempt]) => exempt);
  const matches = (pattern: string, name: string): boolean =>
    pattern.endsWith(' *') ? name.startsWith(pattern.slice(0, -1)) : name === pattern;

  test('has no mutating command that the explorer neither generates nor exempts', () => {
    const known = [...Object.keys(generated), ...patterns];
    expect(names.filter((name) => !known.some((one) => matches(one, name)))).toEqual([]);
  });

  test('has every command that the explorer generates or exempts', () => {
    const all = [...commands.map(({ words }) => words.join(' ')), ...Object.keys(variables)];
    const listed = [...Object.keys(generated), ...patterns];
    expect(listed.filter((one) => !all.some((name) => matches(one, name)))).toEqual([]);
  });
});

describe('the Writes check', () => {
  /** Returns writes a, b and c, of which only the last two are within the allowed lag at 60 s. */
  function acknowledged(): Writes {
    const writes = new Writes('shop');
    const times = { a: 60_000 - allowedLagMs - 1, b: 55_000, c: 59_000 };
    for (const [id, atMs] of Object.entries(times)) writes.acknowledge({ id, host: 'h1', atMs });
    return writes;
  }
  const read =
    (writes: Writes, ids: readonly string[], atMs = 70_000) =>
    () =>
      writes.checkReply({ host: 'h2', writes: ids }, atMs);

  test('fails if the service or the disks lack a write and nothing crashed', () => {
    expect(read(acknowledged(), ['a', 'b'])).toThrow('1 of 3');
    expect(() => acknowledged().checkDisks(['a'])).toThrow('2 of 3');
  });

  test('fails if an export lacks a write from before its time', () => {
    acknowledged().checkExport(['a', 'b'], 56_000);
    expect(() => acknowledged().checkExport(['a', 'b'], 60_000)).toThrow('1 of 3');
  });

  test('allows a crash to lose only the writes within the lag', () => {
    const writes = acknowledged();
    writes.primaryFailed('h1', 60_000, 60_000);
    expect(read(writes, [])).toThrow('1 of 3');
    read(writes, ['a'])();
    expect(writes.counts).toEqual({ acknowledged: 3, lost: 2 });
  });

  test('does not let a crash cover writes that survived it', () => {
    const writes = acknowledged();
    writes.primaryFailed('h1', 60_000, 60_000);
    read(writes, ['a', 'b', 'c'])();
    expect(read(writes, ['a', 'b'], 80_000)).toThrow('1 of 3');
  });

  test('allows any loss after consent, unless the command was refused', () => {
    const [forced, refused] = [acknowledged(), acknowledged()];
    forced.consent()(65_000);
    refused.consent()(null);
    read(forced, [])();
    expect(forced.counts.lost).toBe(3);
    expect(read(refused, [])).toThrow('3 of 3');
  });
});

describe('the Data identity check', () => {
  const warning = 'shop-db no longer has the data in /srv/trellis/shop/volumes/data (4 kB)';
  function written(): DataIdentity {
    const identity = new DataIdentity({ name: 'shop', features: [] });
    identity.noteWrite(1_000);
    identity.noteRequest(2_000);
    return identity;
  }

  test('fails for other data without consent, but not for the same data under another name', () => {
    written().follow(['renamed-service']);
    expect(() => written().follow(['renamed-volume'])).toThrow('no command with --yes');
  });

  test('fails for a command that changes the data without naming it', () => {
    const identity = written();
    const end = identity.consent('apply --yes');
    identity.follow(['renamed-volume']);
    expect(() => end('applied')).toThrow('did not say so');
  });

  test('accepts each consent once', () => {
    const identity = written();
    identity.consent('apply --yes')(warning);
    identity.follow(['renamed-volume']);
    identity.follow([]);
    identity.noteWrite(1_500);
    expect(() => identity.follow(['renamed-volume'])).toThrow('volumes/data');
  });

  test('accepts a consent again after a failover has started the previous version', () => {
    const identity = written();
    identity.consent('apply --yes')(warning);
    identity.follow(['renamed-volume'], 'h1');
    identity.follow([], 'h2');
    identity.noteWrite(1_500);
    expect(() => identity.follow(['renamed-volume'], 'h2')).not.toThrow();
  });

  test('requires the earlier writes when their data returns', () => {
    const writes = new Writes('shop');
    writes.data = 'first';
    writes.acknowledge({ id: 'a', host: 'h1', atMs: 1_000 });
    writes.data = 'second';
    writes.checkReply({ host: 'h1', writes: [] }, 2_000);
    writes.data = 'first';
    expect(() => writes.checkReply({ host: 'h1', writes: [] }, 3_000)).toThrow('1 of 1');
  });
});

describe('a sequence', () => {
  const text = `cluster five staging rsync backups
project shop replicas secret
project blog
h2: power off
isolate h1 h3
h1: trellis lease park shop --yes &
h1: trellis backup run shop -> fails is (paused|parked)
wait 0.5s
heal network
jump 26h
pause writes
push renamed-volume failing
power off deployer while held -> ok
h6: join
h1: trellis leave --yes`;

  test('is printed as it was parsed', () => {
    expect(formatSequence(parseSequence(text))).toBe(text);
    expect(() => parseSequence('cluster two\nh1: explode')).toThrow('h1: explode');
  });

  test('shrinks to the steps and the setup that its failure needs', async () => {
    const replay = async (sequence: Sequence): Promise<Exploration> => ({
      sequence,
      violation: /power off.*park.*leave/s.test(formatSequence(sequence))
        ? { check: 'Writes', message: '' }
        : null,
      writes: { acknowledged: 0, lost: 0 },
      comparisons: 0,
    });
    const { sequence } = await shrink(await replay(parseSequence(text)), replay);
    expect(formatSequence(sequence).split('\n')).toEqual([
      'cluster three',
      'project shop',
      'h2: power off',
      'h1: trellis lease park shop --yes',
      'h1: trellis leave --yes',
    ]);
  });
});

test('advice consists of the suggested commands that change something and need no further value', () => {
  const text =
    'see `trellis storage ls`, then run `trellis lease force-active shop --host h2` or `trellis host remove HOST`';
  expect(suggestedCommands(text, 'h1')).toEqual([
    'lease force-active shop --host h2 --yes --confirm shop',
  ]);
});
