/** Property tests for the Docker plugin's reconciliation decisions, given arbitrary sets of containers. */
import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import type { ClusterId, HostId, ObjectId } from '../../crdt/ids.ts';
import type { DesiredInstance } from '../../plugins/api.ts';
import {
  type Action,
  type Observed,
  type Wanted,
  diff,
  isActive,
} from '../../plugins/docker/containers/diff.ts';
import { containerNameOf, isOurs, isOwnName, label } from '../../plugins/docker/labels.ts';

const self = { clusterId: 'c'.repeat(32) as ClusterId, hostId: 'a'.repeat(32) as HostId };
const instances = ['web-0', 'web-1', 'db-0', 'cache-0'];
const states = ['created', 'running', 'paused', 'restarting', 'removing', 'exited', 'dead'];

const wantedOf = (
  instance: string,
  options: { spec: string; isEnabled: boolean; bind: string },
): Wanted => ({
  bind: options.bind,
  instance: {
    service: instance.split('-')[0] ?? '',
    serviceId: '00' as ObjectId,
    slot: '0',
    instance,
    containerName: containerNameOf(self, instance),
    image: 'i',
    clusterImage: null,
    command: [],
    env: {},
    ports: [],
    resources: {},
    dependsOn: [],
    stopGraceMs: 1,
    isEnabled: options.isEnabled,
    restart: 'unless-stopped',
    spec: options.spec,
  } satisfies DesiredInstance,
});

const arbWanted = fc
  .uniqueArray(
    fc.record({
      instance: fc.constantFrom(...instances),
      spec: fc.constantFrom('s1', 's2'),
      bind: fc.constantFrom('b1', 'b2'),
      isEnabled: fc.boolean(),
    }),
    { selector: ({ instance }) => instance },
  )
  .map((list) => list.map(({ instance, ...options }) => wantedOf(instance, options)));

const arbLabels = fc.record(
  {
    [label.cluster]: fc.constantFrom<string>(
      self.clusterId,
      self.clusterId,
      self.clusterId,
      'other',
    ),
    [label.host]: fc.constantFrom<string>(self.hostId, self.hostId, self.hostId, 'other'),
    [label.instance]: fc.constantFrom(...instances, 'gone-0'),
    [label.spec]: fc.constantFrom('s1', 's2'),
    [label.bind]: fc.constantFrom('b1', 'b2'),
  },
  { requiredKeys: [] },
) as fc.Arbitrary<Record<string, string>>;

const arbContainers = fc
  .uniqueArray(
    fc.record({
      name: fc.constantFrom(
        ...instances.map((instance) => containerNameOf(self, instance)),
        containerNameOf(self, 'gone-0'),
        // A later release might use a name like this for a second container of an instance.
        containerNameOf(self, 'web-ab12-0'),
        'foreign',
        'copy',
      ),
      labels: arbLabels,
      state: fc.constantFrom(...states),
      isAddressed: fc.boolean(),
    }),
    { selector: ({ name }) => name },
  )
  .map((list): Observed[] =>
    list.map(({ name, labels, ...rest }) => {
      const service = labels[label.instance]?.split('-')[0];
      const all = service === undefined ? labels : { ...labels, [label.service]: service };
      return { id: `id-${name}`, names: [name], labels: all, volumes: [], writes: [], ...rest };
    }),
  );

/** Generates instances in a rollout, along with leftover `.next` and `.old` containers. */
const arbReplaced = fc
  .record({
    input: fc.record({ wanted: arbWanted, containers: arbContainers }),
    mayBegin: fc.boolean(),
    isNewFirst: fc.boolean(),
    ends: fc.uniqueArray(fc.constantFrom('.next', '.old', '.old.ab12'), { minLength: 1 }),
    spec: fc.constantFrom('s1', 's2'),
    state: fc.constantFrom(...states),
  })
  .map(({ input, ends, spec, state, ...order }) => {
    const limits = { healthTimeoutMs: 1, watchMs: 1, drainMs: 1 };
    const wanted = input.wanted.map((one): Wanted => {
      const replacement = { ...order, ...limits };
      return { ...one, instance: { ...one.instance, replacement } };
    });
    const beside = ends.map((end): Observed => {
      const name = `${containerNameOf(self, 'web-0')}${end}`;
      const labels = {
        [label.cluster]: self.clusterId,
        [label.host]: self.hostId,
        [label.service]: 'web',
        [label.instance]: 'web-0',
        [label.spec]: spec,
        [label.bind]: 'b1',
      };
      const rest = { state, isAddressed: true, volumes: [], writes: [] };
      return { id: `id-${name}`, names: [name], labels, ...rest };
    });
    return { wanted, containers: [...input.containers, ...beside], beside };
  });

const arbKeep = fc
  .uniqueArray(fc.constantFrom(...instances, 'gone-0'), { maxLength: 2 })
  .map((list) => new Set(list));
const arbInput = fc.record({ wanted: arbWanted, containers: arbContainers, keep: arbKeep });

/** Returns the containers that the engine would list after performing the action successfully. */
function perform(containers: readonly Observed[], action: Action): Observed[] {
  const without = (id: string): Observed[] => containers.filter((container) => container.id !== id);
  const fresh = ({ instance, bind }: Wanted): Observed => ({
    id: `new-${instance.instance}`,
    names: [instance.containerName],
    labels: {
      [label.cluster]: self.clusterId,
      [label.host]: self.hostId,
      [label.service]: instance.service,
      [label.instance]: instance.instance,
      [label.spec]: instance.spec,
      [label.bind]: bind,
    },
    state: instance.isEnabled ? 'running' : 'created',
    isAddressed: true,
    volumes: [],
    writes: [],
  });
  switch (action.kind) {
    case 'create':
      return [...containers, fresh(action.wanted)];
    case 'recreate':
    case 'replace':
      return [...without(action.container.id), fresh(action.wanted)];
    case 'start':
    case 'unpause':
      return [...without(action.container.id), { ...action.container, state: 'running' }];
    case 'stop':
      return [...without(action.container.id), { ...action.container, state: 'exited' }];
    case 'repair':
      return [...containers];
    case 'remove':
      return without(action.container.id);
  }
}

const containerOf = (action: Action): Observed | null =>
  action.kind === 'create' ? null : action.container;

test('has nothing left to do after its actions are performed', async () => {
  await fc.assert(
    fc.property(arbInput, ({ wanted, containers, keep }) => {
      // Containers that have each other's names take several passes to resolve.
      let after: readonly Observed[] = containers;
      for (let pass = 0; pass < 3; pass++)
        after = diff({ self, wanted, keep, containers: after }).actions.reduce(perform, [...after]);
      expect(diff({ self, wanted, keep, containers: after }).actions).toEqual([]);
    }),
  );
});

test('never touches unmanaged containers or those marked to be kept', async () => {
  await fc.assert(
    fc.property(arbInput, ({ wanted, containers, keep }) => {
      const { actions, foreign } = diff({ self, wanted, keep, containers });
      for (const action of actions) {
        const container = containerOf(action);
        if (container !== null) {
          expect(isOurs(container.labels, self)).toBe(true);
          expect(keep.has(container.labels[label.instance] ?? '')).toBe(false);
        }
        const instance =
          action.kind === 'remove'
            ? action.container.labels[label.instance]
            : action.wanted.instance.instance;
        expect(keep.has(instance ?? '')).toBe(false);
      }
      for (const { container } of foreign) expect(isOurs(container.labels, self)).toBe(false);
    }),
  );
});

test('leaves an up-to-date running container alone, and handles each desired instance once', async () => {
  await fc.assert(
    fc.property(arbInput, ({ wanted, containers, keep }) => {
      const { actions, foreign, strays } = diff({ self, wanted, keep, containers });
      const touched = actions.map(containerOf).filter((container) => container !== null);
      expect(new Set(touched.map(({ id }) => id)).size).toBe(touched.length);
      for (const one of wanted) {
        const { instance } = one;
        if (keep.has(instance.instance)) continue;
        const container = containers.find(({ names }) => names.includes(instance.containerName));
        const mine = actions.filter((action) => action.kind !== 'remove' && action.wanted === one);
        const isForeign = foreign.some((obstacle) => obstacle.wanted === one);
        const isStray = strays.some(({ inPlaceOf }) => inPlaceOf === one);
        expect(mine.length + (isForeign || isStray ? 1 : 0)).toBeLessThanOrEqual(1);
        const isFit =
          container !== undefined &&
          isOurs(container.labels, self) &&
          container.labels[label.instance] === instance.instance &&
          container.labels[label.spec] === instance.spec &&
          container.labels[label.bind] === one.bind &&
          container.state === 'running' &&
          instance.isEnabled;
        if (isFit)
          expect([
            ...mine,
            ...actions.filter((action) => containerOf(action)?.id === container.id),
          ]).toEqual([]);
        const isServed = containers.some(
          (other) =>
            isOurs(other.labels, self) &&
            other.labels[label.instance] === instance.instance &&
            other.isAddressed &&
            isActive(other),
        );
        if (container === undefined && !isServed)
          expect(mine.map(({ kind }) => kind)).toEqual(['create']);
      }
    }),
  );
});

test('removes managed containers that are no longer needed, but keeps renamed or copied ones', async () => {
  await fc.assert(
    fc.property(arbInput, ({ wanted, containers, keep }) => {
      const { actions } = diff({ self, wanted, keep, containers });
      const removed = new Set(
        actions.flatMap((action) => (action.kind === 'remove' ? [action.container.id] : [])),
      );
      const names = new Map(
        wanted.map(({ instance }) => [instance.instance, instance.containerName]),
      );
      for (const container of containers) {
        const { id, labels, names: own, state } = container;
        const instance = labels[label.instance] ?? '';
        const isWanted = [...names.values()].some((name) => own.includes(name));
        const isLeft =
          !isOurs(labels, self) || keep.has(instance) || state === 'removing' || isWanted;
        const isGoing = names.has(instance)
          ? own.some((name) => isOwnName(name, labels, self)) && !isActive(container)
          : own.includes(containerNameOf(self, instance));
        expect(removed.has(id)).toBe(!isLeft && isGoing);
      }
    }),
  );
});

test('keeps the serving container of an instance that has several, as long as it is up to date', async () => {
  await fc.assert(
    fc.property(arbInput, ({ wanted, containers, keep }) => {
      const { actions } = diff({ self, wanted, keep, containers });
      const touched = new Set(actions.map((action) => containerOf(action)?.id));
      for (const { instance, bind } of wanted) {
        const named = containers.find(({ names }) => names.includes(instance.containerName));
        const serving = containers.filter(
          (container) =>
            isOurs(container.labels, self) &&
            container.labels[label.instance] === instance.instance &&
            container.isAddressed &&
            container.state === 'running',
        );
        const [only] = serving;
        const isFree = named === undefined || (isOurs(named.labels, self) && !isActive(named));
        const fits = only?.labels[label.spec] === instance.spec && only.labels[label.bind] === bind;
        if (!isFree || serving.length !== 1 || !fits || !instance.isEnabled) continue;
        // Skip containers that have another instance's name, because that instance needs the name back.
        if (wanted.some((other) => only.names.includes(other.instance.containerName))) continue;
        expect(touched.has(only.id)).toBe(false);
        expect(
          actions.some((action) => action.kind === 'create' && action.wanted.instance === instance),
        ).toBe(false);
      }
    }),
  );
});

test('replaces a serving container only when allowed, and never promotes an unproven leftover container', async () => {
  await fc.assert(
    fc.property(arbReplaced, ({ wanted, containers, beside }) => {
      const found = diff({ self, wanted, keep: new Set(), containers });
      const own = containers.find(({ names }) => names.includes(containerNameOf(self, 'web-0')));
      for (const { instance } of wanted) {
        const named = containers.find(({ names }) => names.includes(instance.containerName));
        const isServing =
          named?.state === 'running' &&
          isOurs(named.labels, self) &&
          named.labels[label.instance] === instance.instance;
        if (!isServing || !instance.isEnabled || instance.replacement?.mayBegin !== false) continue;
        expect(found.actions.filter((action) => containerOf(action) === named)).toEqual([]);
      }
      expect(found.leaving).toEqual(beside.filter(({ names }) => names[0]?.includes('.old')));
      const touched = new Set(found.actions.map(containerOf));
      for (const one of found.leaving) expect(touched.has(one)).toBe(false);
      if (own !== undefined) expect(found.unnamed).toEqual([]);
    }),
  );
});
