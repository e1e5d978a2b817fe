import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { encode } from '../../../crdt/codec.ts';
import type { ClusterId, ObjectId } from '../../../crdt/ids.ts';
import type { LeafValue } from '../../../crdt/document/leaves.ts';
import { decodePlan, decodePlanInputs } from '../../../crdt/plan-shape.ts';
import { buildEnvView } from '../../../crdt/view.ts';
import { canonicalInputs } from '../../../daemon/plan/canonical-inputs.ts';
import { decidedInputs } from '../../../daemon/plan/inputs.ts';
import { plan } from '../../../daemon/plan/plan.ts';
import { renderView } from '../../../daemon/plan/render/render.ts';
import { MemoryDocument } from './arbitraries.ts';
import { hostId, hostOf, inputsOf, sha256 } from './plan-arbitraries.ts';
import { testSize } from '../../run/test-size.ts';

const object = '0000000000000001' as ObjectId;
const good = { '/kind': 'service', '/name': 'site', '/role': 'web', '/image': 'x' };
const pointers = `
  /name, /role, /image, /command, /env/A, /env/a=b
  /isEnabled, /restarts, /count/perHost/min, /count/perHost/max, /count/perRole/min, /count/perRole/max
  /ports/http/container, /ports/http/host, /ports/http/protocol, /ports/A B/container, /health/kind, /health/port
  /health/path, /health/retries, /health/intervalMs, /resources/cpu, /resources/memoryBytes, /dependsOn/db
  /dependsOn/db/port, /isExclusive, /follows, /lease/lockDelayMs, /lease/fence, /placement/policy
  /placement/hosts, /placement/where/dc, /relocatable, /stopGraceMs
`
  .trim()
  .split(/,\s*|\n\s*/);
const value: fc.Arbitrary<LeafValue> = fc.oneof(
  fc.constantFrom('', 'x', 'a b', '../../etc', 'https://x/y', '\n', '{{', '__proto__', 'http'),
  fc.constantFrom(0, 1, 3.5, 1e-9, 80, 65_536, 1e15, -1),
  fc.boolean(),
  fc.array(fc.constantFrom('', 'x', '{{'), { maxLength: 2 }),
);

test('turns any document into a plan that hosts can decode and render', async () => {
  await fc.assert(
    fc.property(fc.dictionary(fc.constantFrom(...pointers), value, { maxKeys: 4 }), (leaves) => {
      const doc = new MemoryDocument();
      const all = Object.entries({ ...good, ...leaves });
      doc.put(all.map(([pointer, leaf]) => ({ object, pointer, value: leaf })));
      const decided = decidedInputs(buildEnvView('prod', doc), null, sha256);
      const hosts = [hostOf(0), hostOf(1)];
      const inputs = canonicalInputs({ ...inputsOf([], hosts, {}), ...decided });
      expect(decodePlanInputs(encode(inputs))).not.toBe(null);
      const made = plan(inputs, sha256);
      expect(decodePlan(encode(made))).not.toBe(null);
      renderView({
        clusterId: 'c'.repeat(32) as ClusterId,
        env: 'prod',
        self: { id: hostId(0), name: 'h0', meta: {}, advertise: '10.0.0.1' },
        placements: made.placements,
        inputs,
        storage: [],
        keep: [],
        live: [],
        held: new Map(),
        holders: new Map(),
        heldBackBy: new Map(),
        leaseRoot: '/run/t',
        reach: () => null,
        sha256,
      });
    }),
    { numRuns: testSize({ quick: 100, full: 400 }) },
  );
});
