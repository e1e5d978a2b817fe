/** Creates the production lease core for the simulator. */
import { GuardCore } from '../../../daemon/lease/core.ts';
import type { CoreFactory } from './core-port.ts';

export const createCore: CoreFactory = (start, random, now) => new GuardCore(start, random, now);
