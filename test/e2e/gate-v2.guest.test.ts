/**
 * Tests the cgroup gate on cgroup v2 with systemd slices, and the load balancer's systemd unit. They run in an emulated
 * VM, so nothing depends on this machine. The VM image is built from Debian packages on first use (about two minutes)
 * and cached in the temporary directory.
 */
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { runV2Guest } from '../testbed/v2-guest.ts';
import type { GuestRun, ProofStep } from '../testbed/v2-guest.ts';

/** The VM takes 200 s on a machine whose load is seven times its number of cores. */
const guestLimitMs = 480_000;
const buildLimitMs = 900_000;

/** Listed in the order in which the VM runs them. */
const steps = [
  ['world', 'the VM runs Docker with cgroup v2 and the systemd driver'],
  ['gate-alone', 'the gate test that doctor runs passes'],
  ['image', 'an image is imported'],
  ['unit', 'a gate is created frozen and stays frozen when systemd takes it over as a slice'],
  ['create', 'a container is created in the gate'],
  ['frozen-start', 'a start in a frozen gate blocks and executes nothing, and listing still works'],
  ['thaw-runs', 'thawing the gate lets the container run'],
  ['freeze', 'freezing the gate pauses the container without a call to Docker'],
  ['daemon-reload', 'reloading systemd does not thaw the gate'],
  ['daemon-reexec', 're-executing systemd does not thaw the gate'],
  ['kill-running', 'clearing a running gate leaves it in place, empty and frozen'],
  ['late-start', 'a late start in the empty frozen gate is killed before it executes'],
  ['thaw-after-clear', 'the killed container does not start when the gate is thawed'],
  ['open-start', 'a container started in the open gate runs'],
  ['kill-frozen', 'clearing a frozen gate empties it'],
  ['remove', 'the gate and its unit are removed'],
  ['lb-port-taken', "the load balancer's unit reports a port that another process uses"],
  ['lb-start', 'the load balancer starts once the port is free, and is enabled at boot'],
  ['lb-reload', 'a reload keeps the unit and its master process'],
  ['lb-killed', 'systemd restarts a killed load balancer with the latest configuration'],
  ['lb-remove', 'the load balancer and its unit are removed'],
  ['lb-adopt', "the distribution's haproxy stops only if its own file is adopted, and is restored"],
] as const;

let guest: GuestRun | null = null;

beforeAll(async () => {
  guest = await runV2Guest(guestLimitMs);
}, guestLimitMs + buildLimitMs);

afterAll(() => {
  if (guest === null) return;
  console.log(`guest: made in ${guest.buildMs} ms, ran ${guest.runMs} ms`);
  for (const step of guest.steps) console.log(JSON.stringify(step));
});

describe('the cgroup gate on cgroup v2 under systemd', () => {
  for (const [name, title] of steps) {
    it(`${name}: ${title}`, () => {
      expect(stepOf(name)).toMatchObject({ ok: true });
    });
  }

  it('the VM completes all steps without a warning from the gate', () => {
    expect(stepOf('end')).toMatchObject({ ok: true, warnings: [] });
  });
});

function stepOf(name: string): ProofStep {
  const found = guest?.steps.find(({ step }) => step === name);
  if (found !== undefined) return found;
  const end = JSON.stringify(guest?.steps.at(-1) ?? null);
  throw new Error(
    `the guest never came to ${name}; last step ${end}; ${guest?.serial.slice(-2_000)}`,
  );
}
