/** Tests that the plugins that change a host's network, files and kernel report a damaged record of those changes. */
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { describe, expect, onTestFinished, test } from 'vitest';
import type { DesiredView, Plugin, PluginContext } from '../../../plugins/api.ts';
import { filesPlugin } from '../../../plugins/files/host/plugin.ts';
import { firewallState, type State } from '../../../plugins/firewall/host/files.ts';
import { keepOpened } from '../../../plugins/firewall/host/other-firewalls.ts';
import { namesState } from '../../../plugins/names/host/state.ts';
import { readState, StateFile } from '../../../daemon/system/state.ts';
import { sysctlsPlugin } from '../../../plugins/sysctls/daemon.ts';

/** Null puts a directory in the place of the file. */
function placeWith(name: string, text: string | null) {
  const stateDir = mkdtempSync(join(tmpdir(), 'trellis-damaged-'));
  onTestFinished(() => rmSync(stateDir, { recursive: true }));
  if (text === null) mkdirSync(join(stateDir, name));
  else writeFileSync(join(stateDir, name), text);
  const reported: string[] = [];
  return { stateDir, reported, reportDamage: (copy: string) => void reported.push(copy) };
}

describe.each(['{"v":1,"virtualAdd', '{"v":2}', null])('the damaged content %s', (text) => {
  test.each([namesState, firewallState])('is reported for $name', (definition) => {
    const place = placeWith(definition.name, text);
    expect(readState<object>(definition, place)).toEqual(definition.empty);
    expect(place.reported).toEqual([join(place.stateDir, `${definition.name}.damaged`)]);
  });

  test.each<[string, Plugin]>([
    ['placed.json', filesPlugin()],
    ['sysctls.json', sysctlsPlugin],
  ])('is reported for %s, and changes nothing', async (name, plugin) => {
    const place = placeWith(name, text);
    const running = await plugin.start(place as unknown as PluginContext);
    const outcome = await running.reconcile({} as DesiredView, new AbortController().signal);
    expect(outcome).toEqual({ changes: [], failures: [] });
    expect(place.reported).toEqual([join(place.stateDir, `${name}.damaged`)]);
  });
});

test('reads the names state of older and newer releases', () => {
  const stored = { v: 1, virtualAddress: '169.254.7.7', rules: null, udp: {}, later: true };
  const place = placeWith(namesState.name, JSON.stringify(stored));
  expect(readState(namesState, place)).toEqual({ ...namesState.empty, ...stored });
});

test('forgets every port that it has closed in another firewall, and keeps the other state', async () => {
  const stored = {
    ...firewallState.empty,
    kept: [{ protocol: 'tcp', first: 25, last: 25, from: ['10.0.0.0/8'] }],
    outgoing: { deny: ['mail'], allow: ['10.0.0.0/8'] },
    taken: [{ protocol: 'tcp', port: 25, program: 'exim' }],
    members: { h2: { said: ['10.0.0.2'], seen: [] } },
    opened: [80, 443].map((port) => ({ tool: 'ufw', port, zone: '' })),
  };
  const place = placeWith(firewallState.name, JSON.stringify(stored));
  // `true` runs in place of every tool.
  const machine = { enter: ['true'], hasRight: true, interfaces: () => [] };
  await keepOpened(machine, new StateFile<State>(firewallState, place), { ports: [], link: null });
  expect(readState(firewallState, place)).toEqual({ ...stored, opened: [] });
});
