/** Tests this release against the plans and containers of the first release; see `samples.ts`. */
import { readFileSync } from 'node:fs';
import { describe, expect, test } from 'vitest';
import { isSamePlacements } from '../../../crdt/decided.ts';
import { unhex } from '../../../crdt/ids.ts';
import { knownLevel } from '../../../crdt/levels.ts';
import type { Service } from '../../../crdt/objects.ts';
import type { PlanHost } from '../../../crdt/plan.ts';
import { decodePlan, decodePlanInputs } from '../../../crdt/plan-shape.ts';
import { containerHashes, planBytes, sampleInputs, sampleView } from './samples.ts';

const golden = JSON.parse(
  readFileSync(new URL('../../fixtures/golden/plan-v1.json', import.meta.url), 'utf8'),
) as { containers: Record<string, string>; inputs: string; plan: string };
const bytesOf = (text: string): Uint8Array => unhex(text) ?? new Uint8Array();

describe('containers of the first release', () => {
  test('are not recreated by an upgrade or by the next plan', () => {
    expect(containerHashes(sampleInputs())).toEqual(golden.containers);
    const committed = decodePlanInputs(bytesOf(golden.inputs));
    expect(committed).not.toBeNull();
    if (committed !== null) expect(containerHashes(committed)).toEqual(golden.containers);
  });

  test('are not recreated when another release adds a field to ports, health or resources', () => {
    const inputs = sampleInputs();
    const services = inputs.services.map((service) => ({
      ...service,
      ports: service.ports.map((port) => ({ ...port, weight: 1 })),
      resources: { ...service.resources, gpus: 0 },
      ...(service.health === undefined ? {} : { health: { ...service.health, successes: 1 } }),
    })) as readonly Service[];
    expect(containerHashes({ ...inputs, services })).toEqual(golden.containers);
  });
});

test('encodes plan inputs as the first release did and reads its plans', () => {
  expect(planBytes(sampleInputs()).inputs).toBe(golden.inputs);
  const [before, now] = [golden.plan, planBytes(sampleInputs()).plan].map((text) =>
    decodePlan(bytesOf(text)),
  );
  expect(before?.placements).toHaveLength(6);
  expect(isSamePlacements(now?.placements ?? [], before?.placements ?? [])).toBe(true);
  expect(now?.inputHash).toBe(before?.inputHash);
});

test('neither recreates nor removes a container that needs a later release', () => {
  const inputs = sampleInputs();
  const services = inputs.services.map((service) =>
    service.name === 'plain' ? { ...service, needs: knownLevel + 1 } : service,
  );
  const view = sampleView({
    ...inputs,
    services,
    hosts: inputs.hosts.map(ofLevel(knownLevel + 1)),
  });
  expect(view.instances.map(({ instance }) => instance)).not.toContain('plain-0');
  expect(view.keep).toEqual(['plain-0']);
  expect(sampleView(inputs).keep).toEqual([]);
});

const ofLevel =
  (level: number) =>
  (host: PlanHost): PlanHost => ({ ...host, level });
