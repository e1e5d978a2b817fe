import { expect, test } from 'vitest';
import { createHostTools } from '../../../daemon/process/host-tools.ts';
import type { MemberLifecycle } from '../../../daemon/process/lifecycle.ts';
import { storageDriver } from '../../../plugins/storage-api.ts';
import type { MachineControl } from '../../../daemon/member/machine-control.ts';

test('while plugins are starting, the daemon reports that it is starting rather than a plugin failure', async () => {
  const life = { workload: { isStarted: false } } as unknown as MemberLifecycle;
  const audit = () => {
    throw new Error('the audit log must not be used');
  };
  const tools = createHostTools({
    stateDir: '/nowhere',
    runDir: '/nowhere',
    machine: {} as MachineControl,
    advertise: null,
    life: () => life,
    audit,
    tokens: {} as never,
  });
  await expect(tools.rescanInventory()).rejects.toThrow('still starting');
  expect(() => tools.plugin(storageDriver)).toThrow('still starting');
  expect(() => tools.load()).toThrow('still starting');
});
